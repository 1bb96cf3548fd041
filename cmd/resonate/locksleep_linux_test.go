package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// TestLockHistoriesWithSleeps has machines sleep for longer than a session, and stop and start in any order. Scripts
// take locks as in TestLockHistories. In each third run all machines but one have a battery. In the others, programs
// also keep a flock in a mount through the sleeps.
func TestLockHistoriesWithSleeps(t *testing.T) {
	level.Soak(t)
	needsMachines(t)
	for n := range *lockRuns {
		seed := *lockSeed + uint64(n)
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			newSleepPlay(t, seed).run(seed)
		})
	}
}

// A sleepPlay is one run.
type sleepPlay struct {
	*lockPlay
	laptops bool // all machines but the first have a battery, and none has a mount
}

func newSleepPlay(t *testing.T, seed uint64) *sleepPlay {
	c, w := newMachines(t, 2+int(seed%2))
	p := &sleepPlay{laptops: seed%3 == 0, lockPlay: &lockPlay{
		cluster: c, all: c.daemons, net: w, begun: time.Now(), r: rand.New(rand.NewPCG(seed, 1)),
		history: map[string][]porcupine.Operation{}, counts: map[string]int{},
	}}
	c.expectIncidents("") // any: the faults outlast the lease
	c.daemons[p.r.IntN(len(c.daemons))].program = *oldRelease
	for i, d := range c.daemons {
		d.args = append(d.args, "-session", lockSession.String())
		if !p.laptops {
			d.args, d.sharesMounts = append(d.args, "-mount", "auto"), true
		} else if i > 0 {
			d.addBattery()
		}
		p.start(d)
	}
	p.awaitVoters()
	return p
}

// addBattery shows d a battery, in a mount namespace of its own.
func (d *daemon) addBattery() {
	exe, err := os.Executable()
	if err != nil {
		d.c.t.Fatal(err)
	}
	program := cmp.Or(d.program, d.c.program(exe))
	d.program = filepath.Join(d.c.t.TempDir(), "laptop")
	script := fmt.Sprintf(`#!/bin/sh
exec unshare -m sh -ec 'mount -t tmpfs none /sys/class; mkdir -p /sys/class/power_supply/BAT0; exec "$0" "$@"' %q "$@"
`, program)
	syscall.ForkLock.RLock() // a child of another test must not inherit the script while it is open for writing
	defer syscall.ForkLock.RUnlock()
	if err := os.WriteFile(d.program, []byte(script), 0o755); err != nil {
		d.c.t.Fatal(err)
	}
}

func (p *sleepPlay) start(d *daemon) {
	if p.laptops {
		d.start(envLocks + "=" + clusterLocks)
	} else {
		d.startMounted()
	}
}

func (p *sleepPlay) awaitVoters() {
	p.until(3*time.Minute, func() error {
		if !p.laptops {
			return p.together()
		}
		for i, d := range p.daemons {
			if q, err := d.client.Quorum(p.t.Context()); err != nil || !q.Majority || votesAmong(q, 1) != (i == 0) {
				return fmt.Errorf("%s: %+v, %v", d.name, q, err)
			}
		}
		return nil
	})
}

func (p *sleepPlay) run(seed uint64) {
	if !p.laptops {
		p.daemons[0].mustPrint("", "touch lock0 lock1")
		p.mustAgree()
	}
	var programs sync.WaitGroup
	defer programs.Wait()
	ctx, stop := context.WithCancel(p.t.Context())
	defer stop()
	for i, d := range p.daemons {
		programs.Go(func() {
			for r := rand.New(rand.NewPCG(seed, uint64(i+2))); ctx.Err() == nil; pause(300 * time.Millisecond) {
				p.section(r, lockNames[0], i)
			}
		})
		if !p.laptops {
			programs.Go(func() { p.flocker(ctx, rand.New(rand.NewPCG(seed, uint64(i+100))), d) })
		}
	}
	for _, step := range p.r.Perm(3) {
		if pause(2 * time.Second); step == 0 {
			p.stopAndStart()
		} else {
			p.sleep()
		}
		p.granted(time.Minute)
	}
	stop()
	programs.Wait()
	p.verdict()
	p.flockVerdict()
	for _, d := range p.daemons {
		p.counts["regained"] += d.logged("a program keeps its lock")
		p.counts["fenced"] += d.logged("a program has lost its lock,")
	}
	p.t.Logf("%v: %v", p.counts, strings.Join(p.faults, ", "))
}

func (p *sleepPlay) sleep() {
	d, length := p.daemons[p.r.IntN(len(p.daemons))], lockSession+time.Duration(1+p.r.IntN(6))*time.Second
	p.note("%s sleeps for %v", d.name, length)
	d.freeze()
	pause(length)
	d.signal(syscall.SIGCONT)
}

// stopAndStart stops all machines or all but one, and starts them in another order.
func (p *sleepPlay) stopAndStart() {
	order := p.r.Perm(len(p.daemons))[p.r.IntN(2):]
	for _, i := range order {
		p.note("%s stops", p.daemons[i].name)
		p.daemons[i].stop()
		pause(time.Duration(p.r.IntN(1000)) * time.Millisecond)
	}
	if p.laptops && !slices.Contains(order, 0) {
		server := &lockPlay{cluster: &cluster{t: p.t, daemons: p.daemons[:1]}}
		server.granted(time.Minute)
		p.count("server alone")
	}
	for _, i := range p.r.Perm(len(order)) {
		p.start(p.daemons[order[i]])
	}
}

// flockScript holds a lock for some time, and then proves by a write that it still has it. It notes its steps outside
// the folder. Each machine writes to a file of its own, so that only the lock can tell.
const flockScript = `cd "$0" && exec 7<"$1" && flock -w 10 7 && echo "begin $3" >>"$2" && sleep "$4" &&
	echo "end $3" >>"$2" && echo "$3" >>"$5" && echo "valid $3" >>"$2"`

func (p *sleepPlay) flocker(ctx context.Context, r *rand.Rand, d *daemon) {
	for n := 0; ctx.Err() == nil; n++ {
		lock, seconds := fmt.Sprint("lock", r.IntN(2)), []string{"0", "0.5", "3", "6"}[r.IntN(4)]
		steps := filepath.Join(p.root, lock+".steps")
		_ = exec.Command("bash", "-c", flockScript, d.mount(), lock, steps, fmt.Sprint(d.name, "-", n), seconds, d.name).Run()
		pause(time.Duration(200+r.IntN(500)) * time.Millisecond)
	}
}

// flockVerdict fails the test if two holders of a flock overlap, and both were valid to their end.
func (p *sleepPlay) flockVerdict() {
	files, _ := filepath.Glob(filepath.Join(p.root, "*.steps"))
	for _, file := range files {
		text, _ := os.ReadFile(file)
		steps, holder := strings.Split(string(text), "\n"), ""
		for _, line := range steps {
			switch step, id, _ := strings.Cut(line, " "); {
			case !slices.Contains(steps, "valid "+id):
			case step == "begin" && holder != "":
				safety.Errorf(p.t, "%s: %s and %s both hold it:\n%s", file, holder, id, text)
			case step == "begin":
				holder = id
				p.count("flock")
			case step == "end":
				holder = ""
			}
		}
	}
}

//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// The workloads day-* show what everyday work costs two running daemons: the CPU time of both until they are idle. Each
// figure has a floor, which is mostly one rsync over ssh after the work. Only resonate runs them.

// floorColumn is the name of the column of the floors.
const floorColumn = "floor"

// A day is one run of such a workload. After its first error, its methods do nothing.
type day struct {
	*series
	ctx    context.Context
	p      *pair
	err    error
	random *rand.Rand
	lines  []string // of which texts are made
}

// everyday returns a workload that plays a scene. The line has no limit unless rate is set, in Mbit/s.
func everyday(name string, rate int, scene func(*day)) workload {
	run := func(ctx context.Context, s *series, p *pair) error {
		if !p.isResonate() {
			return nil
		}
		d := &day{series: s, ctx: ctx, p: p, random: rand.New(noise(6))}
		p.procs.env = append(p.procs.env, "RESONATE_HOLD=off", "GIT_AUTHOR_NAME=a", "GIT_COMMITTER_NAME=a", "EMAIL=a@example.org")
		d.do(func() error { return prepareSSHD(ctx, p) })
		d.do(func() error { return startSSHD(ctx, p) })
		if d.err == nil {
			p.procs.running[0].side = "" // it stays when a daemon is stopped
			p.ports[0] = p.ports[1]      // each end of the line has its own ports
			scene(d)
		}
		return d.err
	}
	return workload{name: "day-" + name, needs: keepsTwo, own: shape{rate: rate, bucket: fastBucket}, run: run}
}

func (d *day) do(f func() error) {
	if d.err == nil {
		d.err = f()
	}
}

// sh runs a script in the directory that has the folders a and b, and returns its CPU time.
func (d *day) sh(script string, args ...any) time.Duration {
	shell := processGroup{env: append(slices.Clip(d.p.procs.env), "TOP="+d.p.root), log: d.p.procs.log}
	d.do(func() error { return shell.call(d.ctx, "sh", "-ec", `cd "$TOP"; `+fmt.Sprintf(script, args...)) })
	return shell.past
}

// script returns work that runs a script.
func (d *day) script(script string, args ...any) func() { return func() { d.sh(script, args...) } }

// text returns about so many bytes of made-up words. With 0 it draws the size of a source file.
func (d *day) text(size int) []byte {
	if d.lines == nil {
		words := make([]string, 3000)
		for i := range words {
			for range 2 + d.random.IntN(8) {
				words[i] += string("etaoinshrdlu"[d.random.IntN(12)])
			}
		}
		for range 20_000 {
			line := make([]string, 9)
			for i := range line {
				line[i] = words[d.random.IntN(len(words))]
			}
			d.lines = append(d.lines, strings.Join(line, " ")+"\n")
		}
	}
	if size == 0 {
		size = int(math.Exp(8 + d.random.NormFloat64()))
	}
	var text []byte
	for len(text) <= size {
		text = append(text, d.lines[d.random.IntN(len(d.lines))]...)
	}
	return text
}

// at returns the place of a path in folder a.
func (d *day) at(path string, args ...any) string {
	return filepath.Join(d.p.a, fmt.Sprintf(path, args...))
}

// add appends text to a file, which it creates with its directories if need be.
func (d *day) add(path string, size int) {
	d.do(func() error { return os.MkdirAll(filepath.Dir(path), 0o755) })
	d.do(func() error {
		f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
		if err != nil {
			return err
		}
		_, err = f.Write(d.text(size))
		return errors.Join(err, f.Close())
	})
}

func (d *day) rename(from, to string) { d.do(func() error { return os.Rename(from, to) }) }

// tree makes n source files below top, ten to a directory.
func (d *day) tree(top string, n int) {
	for i := range n {
		d.add(fmt.Sprintf("%s/%d/%d/%d.c", top, i/100, i/10%10, i), 0)
	}
}

// repeat returns work that calls f n times, at an interval.
func (d *day) repeat(n int, every time.Duration, f func(i int)) func() {
	return func() {
		next := time.Now()
		for i := range n {
			f(i)
			if next = next.Add(every); every > 0 {
				d.do(func() error { return pauseFor(d.ctx, time.Until(next)) })
			}
		}
	}
}

// awaitSync returns when the daemon of folder b reports that both are in sync. That fails until they are connected.
func (d *day) awaitSync() {
	ask := processGroup{env: d.p.procs.env, log: d.p.procs.log}
	d.do(func() error {
		return d.p.await(d.ctx, d.size.stepTimeout, time.Second/4, func() bool {
			_, connected, _ := messagesSent(d.ctx, d.p, []string{d.p.b}, 1)
			return connected && ask.call(d.ctx, d.p.resonate, "wait", "-dir", d.p.b) == nil
		})
	})
}

func (d *day) join() {
	d.do(func() error { return d.p.begin(d.ctx) })
	d.awaitSync()
}

// begin gives the daemons and rsync their first sync.
func (d *day) begin() {
	d.measure(d.join)
	d.rsync()
}

// A cost is what one side of a comparison has used.
type cost struct{ cpu, sent float64 } // seconds; MiB

// spent returns a function that returns the cost of the daemons and sshd from now on.
func (d *day) spent() func() cost {
	total := func() cost {
		sent, _ := lineTraffic()
		return cost{(d.p.procs.past + d.p.procs.cpu()).Seconds(), float64(sent) / (1 << 20)}
	}
	before := total()
	return func() cost { now := total(); return cost{now.cpu - before.cpu, now.sent - before.sent} }
}

// measure returns the cost of work, until the folders are alike and the daemons idle. It does not ask them, because
// that would add a scan.
func (d *day) measure(work func()) cost {
	spent := d.spent()
	work()
	d.idle()
	d.do(func() error { return d.p.await(d.ctx, d.size.stepTimeout, time.Second, d.alike) })
	d.idle()
	return spent()
}

func (d *day) idle() { d.do(func() error { return d.p.waitIdle(d.ctx) }) }

// alike reports whether both folders have the same names, and files of the same modes, sizes and times. Each git keeps
// its own index.
func (d *day) alike() bool {
	a, errA := list(d.p.a)
	b, errB := list(d.p.b)
	return errA == nil && errB == nil && maps.EqualFunc(a, b, func(x, y fs.FileInfo) bool {
		return !x.Mode().IsRegular() || x.Name() == "index" ||
			x.Mode() == y.Mode() && x.Size() == y.Size() && x.ModTime().Equal(y.ModTime())
	})
}

// rsync updates a third folder over the line. It returns its cost, and the peak memory of its sender in MiB.
func (d *day) rsync(flags ...string) (c cost, peak float64) {
	spent, client := d.spent(), processGroup{env: d.p.procs.env, log: d.p.procs.log}
	d.do(func() error {
		return client.spawn("rsync", append(flags, "-aH", "--delete", "--exclude", "/.resonate", "-e",
			"ssh -F "+d.p.state("ssh_config"), d.p.a+"/", d.p.line.remote()+":"+d.p.state("mirror"))...)
	})
	if d.err != nil {
		return c, 0
	}
	sender, server := client.running[0].cmd, []int{d.p.procs.running[0].cmd.Process.Pid}
	err := d.p.await(d.ctx, d.size.stepTimeout, memoryPoll, func() bool {
		peak = max(peak, statusMiB(sender.Process.Pid, "VmHWM"))
		return client.alive() != nil && len(descendants(allStats(), server)) == 1
	})
	if d.err = errors.Join(err, client.stop()); d.err == nil && !sender.ProcessState.Success() {
		d.err = fmt.Errorf("rsync failed; %s", client.logTail())
	}
	c = spent()
	c.cpu += client.past.Seconds()
	return c, peak
}

// row reports a figure, its floor, and their ratio.
func (d *day) row(name, unit string, figure, floor float64) {
	if d.err == nil {
		d.report.add(name+", "+unit, d.p.tool.name, figure)
		d.report.add(name+", "+unit, floorColumn, floor)
		d.report.add(name+", times the floor", d.p.tool.name, figure/floor)
	}
}

// step reports the CPU time of work, beside that of rsync. It returns a function that reports the traffic too.
func (d *day) step(name string, work func(), rsyncFlags ...string) (withTraffic func()) {
	ours := d.measure(work)
	floor, _ := d.rsync(rsyncFlags...)
	d.row(name, "CPU s", ours.cpu, floor.cpu)
	return func() { d.row(name+"-sent", "MiB", ours.sent, floor.sent) }
}

// stepOfFile is step for changes of one file. It also reports how the peer's history grows, beside the file's size.
func (d *day) stepOfFile(name string, work func()) {
	before := allocatedMiB(filepath.Join(d.p.b, ".resonate"))
	d.step(name, work)
	d.row(name+"-history", "MiB", allocatedMiB(filepath.Join(d.p.b, ".resonate"))-before, allocatedMiB(d.at("%s", name)))
}

// allocatedMiB returns the space that a file or directory takes.
func allocatedMiB(top string) (sum float64) {
	_ = filepath.Walk(top, func(_ string, info fs.FileInfo, err error) error { // it skips what vanishes
		if err == nil {
			sum += float64(info.Sys().(*syscall.Stat_t).Blocks) * 512 / (1 << 20)
		}
		return nil
	})
	return sum
}

// daemon returns the process ID of the daemon of a side, or 0.
func (d *day) daemon(side string) int {
	for _, p := range d.p.procs.running {
		if p.side == side {
			return p.cmd.Process.Pid
		}
	}
	return 0
}

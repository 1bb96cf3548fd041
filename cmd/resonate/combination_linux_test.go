package main

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

var combinationSteps = flag.Int("combination-steps", 150, "make so many operations and faults in each run of TestCombinations")

// TestCombinations draws the features of three machines, pairs them by the user's commands, and lets their users work
// while daemons are killed, frozen, restarted and upgraded. See mustBeRight for what has to hold afterwards.
func TestCombinations(t *testing.T) {
	level.Soak(t)
	t.Parallel()
	eachSeed(t, combinationRun)
}

func combinationRun(t *testing.T, seed int64) {
	r := rand.New(rand.NewPCG(uint64(seed), 0))
	drawn := drawFeatures(r, *oldRelease != "")
	t.Logf("%+v", drawn)
	w := newCombination(t, drawn)
	j := newJudge()
	var users []*owner
	for i, m := range w.machines {
		users = append(users, newOwner(m, j, seed, rand.New(rand.NewPCG(uint64(seed), uint64(i+1)))))
	}
	t.Cleanup(func() {
		for _, u := range users {
			keepLog(t, u.m.name+".user", u.common.did.Bytes())
		}
		if t.Failed() {
			t.Logf("again: go test -tags soak ./cmd/resonate -run 'TestCombinations$' -seed %d -old-release=%s", seed, *oldRelease)
		}
	})
	for range *combinationSteps {
		switch u, n := users[r.IntN(len(users))], r.IntN(25); {
		case n == 0:
			u.m.strike(r)
		case n < 4:
			_ = u.m.wait(time.Duration(r.IntN(400)) * time.Millisecond)
		case !u.m.stopped || !u.m.mounts:
			u.work()
		}
	}
	w.synchronize()
	w.mustBeRight(users, j)
}

// strike does to a machine what happens to machines.
func (m *station) strike(r *rand.Rand) {
	kind, length := r.IntN(4), time.Duration(r.IntN(3000))*time.Millisecond
	m.thawed.Wait()
	switch {
	case !m.hasDaemon():
	case m.stopped:
		if kind == 0 {
			m.upgrade()
		}
		m.boot()
	case kind == 0:
		m.kill()
		m.boot()
	case kind == 1:
		m.kill()
		m.stopped = true
	case kind == 2:
		m.halt()
	default:
		process := m.cmd.Process
		m.w.must(process.Signal(syscall.SIGSTOP))
		m.thawed.Go(func() {
			pause(length)
			_ = process.Signal(syscall.SIGCONT) // a test that has failed kills it meanwhile
		})
	}
}

// synchronize starts all machines, and returns when each has reported several times in a row that it is in sync. A
// change needs up to three rounds: into the store, to the first machine, and to its peers.
func (w *combination) synchronize() {
	for _, m := range w.machines {
		m.thawed.Wait()
		if m.stopped && m.transport != byLogin { // the login has a temporary node
			m.boot()
		}
	}
	w.until(2*time.Minute, w.connected)
	for range 3 {
		for _, m := range w.machines {
			m.command("wait", "-timeout", "3m")
		}
	}
}

// connected returns nil if the first machine is connected to all that it can reach.
func (w *combination) connected() error {
	s, err := w.machines[0].status()
	missing := 0
	for _, m := range w.machines[1:] {
		if m.transport != byStore {
			missing++
		}
	}
	for _, p := range s.Peers {
		if p.State == "connected" {
			missing--
		}
	}
	if err == nil && missing > 0 {
		err = fmt.Errorf("%d machines are not connected: %+v", missing, s.Peers)
	}
	return err
}

// mustBeRight checks the folders at once after synchronize, without waiting any further:
//
//   - Each user's own directory is exactly as that user left it, on each machine that is to have it, and on no other.
//   - The directory in which all work is the same on all machines that receive, and no content of it is lost.
//   - An ignored file is in no other machine's folder or history, and in its own.
func (w *combination) mustBeRight(users []*owner, j *judge) {
	t, common := w.t, w.filesIn(w.machines[0], commonDir)
	for _, m := range w.machines {
		stored := make(map[content]bool)
		w.must(contentsIn(m.dir, stored))
		for _, u := range users {
			want := maps.Clone(u.files)
			maps.DeleteFunc(want, func(name, _ string) bool {
				return u.m != m && (!u.sends(name) || m.mode == "send" || m.ignores && isPrivate(name))
			})
			w.mustEqual(m, u.m.name, want)
			for c, name := range u.unsent {
				if u.m != m && stored[c] {
					t.Errorf("%s has %s of %s, which was not to be sent", m.name, name, u.m.name)
				}
			}
		}
		if m.mode != "send" {
			w.mustEqual(m, commonDir, common)
		}
	}
	if lost := j.lost(t, w.dirs()); len(lost) > 0 {
		safety.Errorf(t, "lost %d of %d contents:\n%s", len(lost), len(j.written), strings.Join(lost, "\n"))
	}
}

func (w *combination) mustEqual(m *station, dir string, want map[string]string) {
	got := w.filesIn(m, dir)
	both := maps.Clone(got)
	maps.Copy(both, want)
	for _, name := range slices.Sorted(maps.Keys(both)) {
		if got[name] != want[name] {
			w.t.Errorf("%s on %s: got %.30q (%d bytes), want %.30q (%d bytes)", path.Join(dir, name), m.name,
				got[name], len(got[name]), want[name], len(want[name]))
		}
	}
}

// filesIn reads a directory as the user of a machine sees it.
func (w *combination) filesIn(m *station, dir string) map[string]string {
	dir = path.Join(m.view(), dir)
	if _, err := os.Stat(dir); os.IsNotExist(err) {
		return map[string]string{}
	}
	return w.contents(dir)
}

package main

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/folder"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// lateMoves is the work of two users whose machines are apart. One renames projects and letters. The other edits,
// creates and deletes files under the old names.
type lateMoves struct {
	*cluster
	mover, follower *daemon
	projects        int
	start           func(*daemon)
}

// newName returns what a project is renamed to. Some go into a new directory.
func (lateMoves) newName(i int) string {
	return fmt.Sprint([]string{"final", "archive/project"}[i%2], i)
}

// workApart syncs the machines, and then lets each user work alone, with a daemon or without. It leaves both stopped.
func (w lateMoves) workApart(moverRuns, followerRuns bool) {
	for i := range w.projects {
		for _, name := range []string{"draft%d/kept", "draft%d/sub/edited", "draft%d/deleted", "draft%d/revised", "letter%d"} {
			w.mover.write(fmt.Sprintf(name, i), "old "+fmt.Sprintf(name, i))
		}
	}
	w.start(w.mover)
	w.follower.peers = []*daemon{w.mover}
	w.start(w.follower)
	w.mover.peers = []*daemon{w.follower}
	w.mustAgree()
	w.follower.stop()
	w.mover.stop()
	w.alone(w.mover, moverRuns, func(root *os.Root, i int) error {
		w.mover.write(fmt.Sprintf("draft%d/revised", i), fmt.Sprint("revised ", i))
		return errors.Join(root.MkdirAll("archive", 0o755),
			root.Rename(fmt.Sprint("draft", i), w.newName(i)), root.Rename(fmt.Sprint("letter", i), fmt.Sprint("sent", i)))
	})
	w.alone(w.follower, followerRuns, func(root *os.Root, i int) error {
		w.follower.write(fmt.Sprintf("draft%d/sub/edited", i), fmt.Sprint("edited ", i))
		w.follower.write(fmt.Sprintf("draft%d/new", i), fmt.Sprint("new ", i))
		w.follower.write(fmt.Sprint("letter", i), fmt.Sprintf("old letter%d, signed", i))
		return root.Remove(fmt.Sprintf("draft%d/deleted", i))
	})
}

// alone does some work for each project. If runs is set, the daemon publishes it.
func (w lateMoves) alone(d *daemon, runs bool, work func(root *os.Root, project int) error) {
	root, err := os.OpenRoot(d.dir)
	if err != nil {
		w.t.Fatal(err)
	}
	defer root.Close()
	if runs {
		w.start(d)
		defer d.stop()
	}
	for i := range w.projects {
		if err := work(root, i); err != nil {
			w.t.Fatal(err)
		}
	}
	if runs {
		_ = d.wait(time.Second) // there is no peer, and any part of the work may stay unpublished
	}
}

// check wants each change under its new name, and nothing else.
func (w lateMoves) check() {
	w.settledWithin(2 * time.Minute)
	w.mustAgree()
	want := make(map[string][]byte)
	for i := range w.projects {
		for name, text := range map[string]string{"kept": "old draft%d/kept", "sub/edited": "edited %d", "revised": "revised %d", "new": "new %d"} {
			want[w.newName(i)+"/"+name] = fmt.Appendf(nil, text, i)
		}
		want[fmt.Sprint("sent", i)] = fmt.Appendf(nil, "old letter%d, signed", i)
	}
	err := fs.WalkDir(os.DirFS(w.mover.dir), ".", func(name string, e fs.DirEntry, err error) error {
		if name == folder.StateDir {
			return fs.SkipDir
		}
		if err == nil && want[name] == nil && (!e.IsDir() || strings.HasPrefix(name, "draft")) {
			w.t.Errorf("%s should not exist", name)
		}
		return err
	})
	if err := errors.Join(err, wantFiles(w.mover.dir, want)); err != nil {
		safety.Errorf(w.t, "%v", err)
	}
}

// TestPowerCutsInLateMoves cuts the power of real file systems while a machine repeats the renames that it has missed.
func TestPowerCutsInLateMoves(t *testing.T) {
	level.Soak(t)
	eachPowerCut(t, func(int) string { return "moves" }, func(o *outage, _ int, victims string) {
		computers := map[*daemon]*computer{o.sender.daemon: o.sender, o.receiver.daemon: o.receiver}
		w := lateMoves{o.cluster, o.sender.daemon, o.receiver.daemon, 8, func(d *daemon) { computers[d].startDaemon() }}
		w.workApart(o.random.IntN(2) == 0, o.random.IntN(2) == 0)
		o.must(errors.Join(syncDisk(o.sender.disk), syncDisk(o.receiver.disk)))
		o.sender.startDaemon()
		o.receiver.startDaemon()
		w.awaitSomeRename(o.random)
		for _, m := range o.cutPower(victims, func() {}) {
			m.startDaemon()
		}
		w.check()
	})
}

// awaitSomeRename returns shortly after a random one of the new names has appeared at the follower.
func (w lateMoves) awaitSomeRename(random *rand.Rand) {
	i := random.IntN(w.projects)
	name := []string{w.newName(i), w.newName(i), fmt.Sprint("sent", i)}[random.IntN(3)]
	awaitPath(w.t, filepath.Join(w.follower.dir, name))
	<-time.After(time.Duration(random.IntN(3)*random.IntN(20_000)) * time.Microsecond)
}

// TestKillInLateMoves kills a node at each risky file operation, while it repeats the renames that it has missed.
func TestKillInLateMoves(t *testing.T) {
	level.E2E(t)
	if testing.Short() {
		t.Skip("takes some seconds for each label")
	}
	t.Parallel()
	play := func(t *testing.T, env string) {
		p := newPair(t, true)
		w := lateMoves{p.cluster, p.publisher, p.receiver, 2, func(d *daemon) { d.start() }}
		w.workApart(false, false)
		p.startBoth(env)
		w.check()
		p.struck.kill()
	}
	list := filepath.Join(t.TempDir(), "labels")
	play(t, envLabels+"="+list)
	labels, err := os.ReadFile(list)
	if err != nil {
		t.Fatal(err)
	}
	for label := range strings.FieldsSeq(string(labels)) {
		subject, _, _ := strings.Cut(label, ".")
		atStart := slices.Contains([]string{"place", "tick", "lease", "unstorable"}, subject) // TestKillAtEveryLabel has these
		for _, strike := range strikes(label) {
			if strings.HasSuffix(strike, ":kill") && !atStart {
				t.Run(strike, func(t *testing.T) {
					t.Parallel()
					play(t, envFault+"="+strike)
				})
			}
		}
	}
}

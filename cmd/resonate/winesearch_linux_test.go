package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"resonate/internal/folder"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// TestRandomOperationsWithWine has users work at once on a Windows node and two Linux nodes, with the same few names.
// The Windows daemon is killed again and again, and with odd seeds a Linux one too.
func TestRandomOperationsWithWine(t *testing.T) {
	level.Soak(t)
	eachSeed(t, randomRunWithWine)
}

func randomRunWithWine(t *testing.T, seed int64) {
	c := newWineCluster(t)
	a := c.add("a")
	b := c.add("b", a)
	a.start()
	b.start()
	w := joinFromWine(t, a)
	w.start()
	w.mustAgree()

	j, often := newJudge(), drawOften(seed)
	var users sync.WaitGroup
	for i, d := range []*daemon{a, b, w.daemon} {
		u := &user{d: d, j: j, rand: rand.New(rand.NewPCG(uint64(seed), uint64(i))), seed: seed, often: often, fresh: map[uint64]string{}}
		if d == w.daemon {
			users.Go(func() { w.work(u, *operations/3) })
		} else {
			users.Go(func() { u.work(*operations / 3) })
		}
		t.Cleanup(func() { keepLog(t, d.name+".user", u.did.Bytes()) })
	}
	done := make(chan struct{})
	go func() { users.Wait(); close(done) }()
	kills := 0
	for working := true; working || kills < 3; kills++ {
		for range kills % 3 { // it gets a moment to catch up, or none
			_, _ = w.settling(t.Context())
		}
		w.kill()
		w.start()
		if seed%2 == 1 {
			b.kill()
			b.start()
		}
		select {
		case <-done:
			working = false
		default:
		}
	}
	w.mustAgree()
	c.mustAgree()
	c.mustHaveSameAttributes(false)
	w.mustHaveLostNothing(j)
	t.Logf("%d contents written, %d kills", len(j.written), kills)
}

func (w *wineNode) mustHaveLostNothing(j *judge) {
	w.t.Helper()
	if lost := j.lost(w.t, append(w.c.dirs(), w.dir)); len(lost) > 0 {
		safety.Errorf(w.t, "lost %d of %d contents:\n%s", len(lost), len(j.written), strings.Join(lost, "\n"))
	}
}

// work is user.work on Windows.
func (w *wineNode) work(u *user, n int) {
	for n > 0 {
		for range 1 + u.rand.IntN(48) {
			if w.operation(u) {
				n--
			}
		}
		time.Sleep(time.Duration(u.rand.IntN(200)) * time.Millisecond) // a user's pause, which waits for nothing
	}
}

// operation does one random thing, and reports whether Windows allowed it.
func (w *wineNode) operation(u *user) bool {
	rel := func(path string) string { return strings.TrimPrefix(path, w.dir+"/") }
	path := rel(u.path())
	switch u.rand.IntN(12) {
	case 0, 1, 2, 3:
		return w.change(u, "Write", windowsCall{Path: path, Data: u.bytes()})
	case 4:
		return w.change(u, "Write", windowsCall{Path: path, Data: u.bytes(), Append: true})
	case 5:
		temp := filepath.Join(filepath.Dir(path), fmt.Sprint("~save", u.count))
		return w.change(u, "Write", windowsCall{Path: temp, Data: u.bytes()}) && w.change(u, "Rename", windowsCall{Path: temp, To: path})
	case 6:
		return w.change(u, "Rename", windowsCall{Path: path, To: rel(u.path())})
	case 7:
		return w.change(u, "Rename", windowsCall{Path: rel(u.dir()), To: rel(u.dir())})
	case 8:
		return w.change(u, "Remove", windowsCall{Path: path})
	case 9:
		dir := rel(u.dir())
		entries, _ := os.ReadDir(filepath.Join(w.dir, dir))
		for _, e := range entries {
			w.change(u, "Remove", windowsCall{Path: dir + "/" + e.Name()})
		}
		return w.change(u, "Remove", windowsCall{Path: dir})
	}
	return w.change(u, "Mkdir", windowsCall{Path: rel(u.dir())})
}

// change makes a call, and tells the judge what it has replaced and written.
func (w *wineNode) change(u *user, method string, c windowsCall) bool {
	// Wine deletes the target before it finds that a directory cannot be moved into itself.
	if folder.Below(strings.ToLower(c.Path))(strings.ToLower(c.To)) {
		return false
	}
	r, err := w.try(method, c)
	if err != nil {
		return false
	}
	fmt.Fprintf(&u.did, "%s %s %q %q\n", time.Now().UTC().Format("15:04:05.000000"), method, c.Path, c.To)
	u.j.replaced(w.name, contentOf(r.Old))
	u.wrote(r.New, method, filepath.Join(w.dir, c.Path))
	return true
}

// TestKillAtEachLabelWithWine kills a Windows node at each step of applying a peer's changes.
func TestKillAtEachLabelWithWine(t *testing.T) {
	level.Soak(t)
	list := filepath.Join(t.TempDir(), "labels")
	receiveWithWine(t, envLabels+"="+onDriveZ(list))
	text, err := os.ReadFile(list)
	labels := strings.Fields(string(text))
	for _, step := range []string{"apply.swap", "apply.swap.held", "apply.swap.placed"} {
		if !slices.Contains(labels, step) {
			t.Fatalf("the labels are %q, %v; want %s among them", labels, err, step)
		}
	}
	for _, label := range labels {
		t.Run(label, func(t *testing.T) {
			t.Parallel()
			if died := receiveWithWine(t, envFault+"="+label+":1:kill"); !died && strings.HasPrefix(label, "apply.swap") {
				t.Error("the daemon has not died")
			}
		})
	}
}

// receiveWithWine plays the changes of TestKillAtEveryLabel to a Windows node that is started with env, and without it
// again if it dies.
func receiveWithWine(t *testing.T, env string) (died bool) {
	p := &pair{cluster: newWineCluster(t), j: newJudge()}
	p.publisher = p.add("linux")
	p.publisher.start()
	w := joinFromWine(t, p.publisher)
	p.receiver = w.daemon
	p.revive = func() {
		if w.hasEnded() {
			died = true
			w.start()
		}
	}
	p.before()
	w.start(env)
	w.mustAgree()
	p.meanwhile()
	w.mustAgree()
	p.mustNotEcho()
	w.mustAgree()
	w.mustHaveLostNothing(p.j)
	return died
}

package storesync_test

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"resonate/internal/node/storesync"
	"resonate/internal/store/backend"
	"resonate/internal/store/format"
	"resonate/internal/store/memory"
	"resonate/internal/test/level"
)

// await waits for a condition.
func (w *world) await(what string, done func() bool) {
	w.t.Helper()
	for deadline := time.Now().Add(time.Minute); !done(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			w.t.Fatalf("still waiting for %s", what)
		}
	}
}

// stall has the machine's next n calls for packs hang until they are released. begun reports whether all of them do.
func (m *machine) stall(op backend.Op, n int32) (begun func() bool, release func()) {
	var calls atomic.Int32
	released := make(chan struct{})
	m.setHook(func(ctx context.Context, c memory.Call, do func() error) error {
		if c.Op == op && strings.HasPrefix(c.Name, "packs") && calls.Add(1) <= n {
			select {
			case <-released:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		return do()
	})
	return func() bool { return calls.Load() >= n }, func() { close(released) }
}

// inBackground calls do, and ends it with the test.
func (m *machine) inBackground(do func(context.Context) error) {
	var running sync.WaitGroup
	running.Go(func() { _ = do(m.t.Context()) })
	m.t.Cleanup(running.Wait)
}

func (m *machine) flush() error {
	m.publish()
	ctx, cancel := context.WithTimeout(m.t.Context(), time.Minute)
	defer cancel()
	return m.Flush(ctx)
}

// awaitFile runs rounds until the machine has a file.
func (m *machine) awaitFile(file string) {
	m.t.Helper()
	m.await("a file on "+m.name, func() bool { m.sync(); return m.files()[file] })
}

func TestFlushDoesNotWaitForReading(t *testing.T) {
	check := func(s *storesync.Store, ctx context.Context) error { _, err := s.Check(ctx, nil); return err }
	for name, read := range map[string]func(*storesync.Store, context.Context) error{"sync": (*storesync.Store).Sync, "check": check} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			film := noise("film", 1, 1<<20)
			b, a := w.join("b"), w.join("a", film)
			b.setHook(func(ctx context.Context, c memory.Call, do func() error) error {
				if c.Op == backend.Get && strings.HasPrefix(c.Name, "packs") {
					<-ctx.Done()
					return ctx.Err()
				}
				return do()
			})
			b.inBackground(func(ctx context.Context) error { return read(b.Store, ctx) })
			w.await("the download", func() bool { return count(b.takeCalls(), backend.Get, "packs") > 0 })
			b.write("note=one")
			w.must(b.flush())
			a.sync()
			a.has(film, "note=one")
		})
	}
}

func TestUploadGoesOnBesideADownload(t *testing.T) {
	level.Slow(t)
	w := newWorld(t)
	down, up := noise("down", 1, 1<<20), noise("up", 2, 3<<20)
	a, b := w.join("a", down), w.machine("b")
	b.poll = time.Second
	begun, release := b.stall(backend.Get, 1)
	b.start()
	w.await("the download", begun)
	if s := b.Status(); s.ToFetch != 1<<20 || s.Size < 1<<20 {
		t.Errorf("during the download the status is %+v", s)
	}
	b.write(up)
	a.awaitFile(up)
	release()
	b.awaitFile(down)
}

func TestEditOvertakesThePacksUnderWay(t *testing.T) {
	w := newWorld(t)
	film := noise("film", 1, format.MaxPack+1)
	a, b := w.join("a", "note=one"), w.join("b")
	begun, release := a.stall(backend.Put, 2)
	a.write(film)
	a.publish()
	a.Wake()
	w.await("the upload", begun)
	a.write("note=two")
	a.publish()
	a.inBackground(a.Sync)
	b.awaitFile("note=two")
	release()
	if a.sync(); w.objects.Size() > format.MaxPack+1<<20 {
		t.Errorf("the store has %d bytes: a pack was uploaded twice", w.objects.Size())
	}
	b.awaitFile(film)
}

func TestRefusedPackBlocksOnlyItsFiles(t *testing.T) {
	w := newWorld(t)
	b, a := w.join("b"), w.join("a", "d/archived=one")
	archived := w.names("packs")[0]
	a.write("e/other=two")
	a.sync()
	b.setHook(func(_ context.Context, c memory.Call, do func() error) error {
		if c.Name == archived {
			return backend.ErrDenied
		}
		return do()
	})
	b.write("note=three")
	if err := b.try(); !errors.Is(err, backend.ErrDenied) || !b.Status().Uploaded {
		t.Errorf("Sync: %v, and the status is %+v", err, b.Status())
	}
	b.has("e/other=two", "note=three")
	b.reports("download limit")
	if report, err := b.Check(t.Context(), nil); err != nil || report.Packs != 2 || len(report.Problems) != 1 {
		t.Errorf("Check: %+v, %v; want two packs and one problem", report, err)
	}
	b.setHook(nil)
	b.awaitFile("d/archived=one")
	b.reports("")
}

func TestLatePackIsNotUploadedAgain(t *testing.T) {
	for _, how := range []string{"lost", "cut"} {
		t.Run(how, func(t *testing.T) {
			w := newWorld(t)
			b, a := w.join("b"), w.join("a", "d/f=one")
			name := w.names("packs")[0]
			whole := w.objects.Bytes(name)
			damageKinds[how](w.objects, name)
			b.sync()
			w.objects.Set(name, whole)
			for range 2 {
				a.start()
				a.sync()
			}
			b.sync()
			b.has("d/f=one")
			if reads := count(a.takeCalls(), backend.Get, "packs"); reads != 1 || len(w.names("packs")) != 1 {
				t.Errorf("the writer has read %d packs, and the store has %q; want one", reads, w.names("packs"))
			}
		})
	}
}

func TestFailedFlushNamesWhatIsLeft(t *testing.T) {
	w := newWorld(t)
	a := w.join("a", "stored=one")
	a.setHook(func(context.Context, memory.Call, func() error) error { return backend.ErrAway })
	a.start()
	a.write("work=two")
	if err := a.flush(); err == nil || !slices.Equal(a.Status().Pending, []string{"work"}) {
		t.Errorf("Flush: %v, and the status is %+v", err, a.Status())
	}
}

func TestIgnoredNamesDoNotReachTheStore(t *testing.T) {
	w := newWorld(t)
	b, a := w.join("b"), w.join("a")
	a.write("secret/plan=one", "gone.key=two", "note=three")
	a.ignore("secret/", "*.key")
	a.start()
	a.sync()
	tree, err := storesync.Peek(t.Context(), w.objects, w.keys)
	w.must(err)
	if paths := slices.Collect(tree.Paths()); !slices.Equal(paths, []string{"note"}) {
		t.Errorf("the store has the names %q", paths)
	}
	b.sync()
	a.sync()
	w.must(os.Remove(a.path("gone.key")))
	_, err = a.replica.Unignore(t.Context(), []string{"secret/", "*.key"})
	w.must(err)
	w.await("the file", func() bool { a.sync(); b.sync(); return b.files()["secret/plan=one"] })
	a.has("secret/plan=one", "note=three")
}

// A Sync can race with the start of the upload that has its changes already.
func TestUploadIsNotOvertakenByItsOwnChanges(t *testing.T) {
	w := newWorld(t)
	a := w.join("a")
	begun, release := a.stall(backend.Put, 1)
	a.write("note=one")
	a.publish()
	a.Wake()
	w.await("the upload", begun)
	for range 3 { // the last is taken only after the first has had its effect
		a.Urge()
	}
	release()
	a.sync()
	if puts := count(a.takeCalls(), backend.Put, "packs"); puts != 1 {
		t.Errorf("the note was uploaded %d times, want once", puts)
	}
}

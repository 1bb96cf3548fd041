package storesync_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
	"resonate/internal/node/storesync"
	"resonate/internal/store/backend"
	"resonate/internal/store/format"
	"resonate/internal/store/memory"
	"resonate/internal/test/level"
	"resonate/pkg/timers"
)

func TestMachinesThatAreNeverOnTogetherConverge(t *testing.T) {
	w := newWorld(t)
	large := noise("d/large", 1, 1<<20)
	a := w.join("a", "f=one", "d/g=two", "empty=", large)
	a.stop()
	b := w.join("b", "own=three")
	b.has("f=one", "d/g=two", "empty=", large, "own=three")
	b.write("f=edited")
	w.must(os.Remove(b.path("d/g")))
	b.sync()
	b.stop()
	a.start()
	a.sync()
	a.has("f=edited", "empty=", large, "own=three")
	a.reports("")
	if s := a.Status(); !s.Uploaded || len(s.Heads) != 2 || s.Size < 1<<20 {
		t.Errorf("the status is %+v", s)
	}
	a.stop()
	w.join("c").has("f=edited", "empty=", large, "own=three")
}

func TestIdleMachinesOnlyList(t *testing.T) {
	w := newWorld(t)
	a, b := w.join("a", "f=one", "g=two"), w.join("b")
	w.must(os.Remove(a.path("g")))
	for range 2 {
		a.sync()
		b.sync()
	}
	for _, m := range []*machine{a, b, a, b} {
		m.takeCalls()
		m.sync()
		w.must(m.Flush(t.Context()))
		if calls := m.takeCalls(); len(calls) != 1 || calls[0].Op != backend.List {
			t.Errorf("%s has made the requests %v, want one listing", m.name, calls)
		}
	}
}

func TestInterruptedUploadContinues(t *testing.T) {
	w := newWorld(t)
	a := w.join("a")
	large := noise("large", 1, 2*format.MaxPack+1<<20)
	a.write(large)
	var puts atomic.Int32
	a.setHook(func(_ context.Context, c memory.Call, do func() error) error {
		if c.Op == backend.Put && puts.Add(1) > 2 {
			return backend.ErrAway
		}
		return do()
	})
	if a.try() == nil {
		t.Fatal("the round has succeeded")
	}
	if s := a.Status(); s.Uploaded || s.Waiting.Files != 1 || s.Waiting.Bytes <= 0 || s.Waiting.Bytes > 10<<20 {
		t.Errorf("the status is %+v", s)
	}
	a.stop()
	a.setHook(nil)
	a.takeCalls()
	a.start()
	a.sync()
	if calls := a.takeCalls(); count(calls, backend.Put, "packs") != 1 {
		t.Errorf("the requests were %v, want one more pack", calls)
	}
	b := w.join("b")
	b.has(large)
	if calls := b.takeCalls(); count(calls, backend.Get, "packs") != 3 {
		t.Errorf("the requests were %v, want each pack once", calls)
	}
}

func TestSegmentsAreJoined(t *testing.T) {
	level.E2E(t)
	w := newWorld(t)
	var files []string
	for i := range 100 {
		files = append(files, fmt.Sprint("f", i, "=one"))
	}
	a := w.join("a", files...)
	for i := range 35 {
		files[i] = fmt.Sprint("f", i, "=", i)
		a.write(files[i])
		if a.sync(); len(w.names("trees")) >= 32 {
			t.Fatalf("after %d edits the store has %d segments", i, len(w.names("trees")))
		}
	}
	w.join("b").has(files...)
}

func TestSendOnlyNodeOnlyWrites(t *testing.T) {
	w := newWorld(t)
	a := w.join("a", "f=one")
	a.write("g=two") // its head has a horizon that the sender never sees
	a.sync()
	sender := w.machine("sender")
	sender.mode = replica.Send
	sender.write("s=three", "t=four")
	sender.start()
	sender.sync()
	a.sync()
	w.must(os.Remove(sender.path("t")))
	sender.sync()
	a.sync()
	sender.has("s=three")
	a.has("f=one", "g=two", "s=three")
	if calls := sender.takeCalls(); count(calls, backend.Get, "packs") > 0 {
		t.Errorf("the sender has made the requests %v", calls)
	}
}

func TestReceiveOnlyNodeRevertsFromTheStore(t *testing.T) {
	w := newWorld(t)
	a := w.join("a", "f=one")
	b := w.machine("b")
	b.mode = replica.Receive
	b.start()
	b.sync()
	b.write("f=local", "g=local")
	b.sync()
	a.sync()
	a.has("f=one")
	_, err := b.replica.Revert(t.Context(), []string{"f"})
	w.must(err)
	w.must(b.Sync(t.Context()))
	b.has("f=one", "g=local")
}

// A play ends after a second if all that is left waits for the user. These downloads do not.
func TestSyncWaitsForASlowDownloadToAHeldPath(t *testing.T) {
	level.Slow(t)
	for name, want := range map[string]string{"a revert": "f=one", "a new version": "f=two"} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			a, b := w.join("a", "f=one"), w.machine("b")
			b.mode = replica.Receive
			b.start()
			b.sync()
			b.write("f=local")
			b.sync()
			b.setHook(func(ctx context.Context, c memory.Call, do func() error) error {
				if c.Op == backend.Get && strings.HasPrefix(c.Name, "packs") && timers.Sleep(ctx, 1500*time.Millisecond) != nil {
					return ctx.Err()
				}
				return do()
			})
			if want == "f=one" {
				_, err := b.replica.Revert(t.Context(), []string{"f"})
				w.must(err)
			} else {
				a.write(want)
				a.sync()
			}
			w.must(b.Sync(t.Context()))
			if got := b.files(); !got[want] {
				t.Errorf("got the files %v, want %s", got, want)
			}
		})
	}
}

func TestIgnoredFilesComeFromTheStoreLater(t *testing.T) {
	w := newWorld(t)
	a, b := w.join("a"), w.join("b")
	_, err := b.replica.Ignore(t.Context(), []string{"*.iso"})
	w.must(err)
	a.write("f.iso=one")
	a.sync()
	b.sync()
	b.has()
	b.reports("")
	_, err = b.replica.Unignore(t.Context(), []string{"*.iso"})
	w.must(err)
	for deadline := time.Now().Add(time.Minute); len(b.files()) == 0 && time.Now().Before(deadline); {
		b.sync() // the replica asks for the file when it has read the new rules
	}
	b.has("f.iso=one")
}

func TestPausedNodeMakesNoRequest(t *testing.T) {
	w := newWorld(t)
	a := w.join("a")
	_, err := a.replica.Pause(t.Context(), 0)
	w.must(err)
	a.takeCalls()
	if err := a.Sync(t.Context()); !errors.Is(err, control.ErrPaused) || len(a.takeCalls()) > 0 {
		t.Errorf("Sync: %v", err)
	}
	a.reports("")
}

func TestPeekReturnsTheStoredTree(t *testing.T) {
	w := newWorld(t)
	w.join("a", "f=one", "d/g=two")
	if tree, err := storesync.Peek(t.Context(), w.objects, w.keys); err != nil || tree.Root().Files != 2 {
		t.Errorf("Peek: %v", err)
	}
}

// With polls this short, the upload stops for a head after each pack.
func TestLongUploadIsDividedAmongHeads(t *testing.T) {
	w := newWorld(t)
	a := w.machine("a")
	a.poll = time.Millisecond
	files := []string{noise("large", 1, 3<<20), "small=one"}
	a.write(files...)
	a.start()
	a.sync()
	a.stop()
	calls := a.takeCalls()
	t.Logf("%d heads", count(calls, backend.Put, "heads"))
	if s := a.Status(); !s.Uploaded || s.Waiting.Files > 0 || w.objects.Size() > 4<<20 {
		t.Errorf("the store has %d bytes, and the status is %+v", w.objects.Size(), s)
	}
	w.join("b").has(files...)
}

// A play ends when what is left waits for the user. It would otherwise last as long as the store's timeout.
func TestRoundEndsWhileAChangeIsHeld(t *testing.T) {
	w := newWorld(t)
	a := w.join("a", "keep=one", "dir/gone=one")
	a.stop()
	backup := filepath.Join(a.root, "backup")
	w.must(os.CopyFS(backup, os.DirFS(a.path(""))))
	w.must(os.Chtimes(filepath.Join(backup, "dir/gone"), time.Time{}, time.Now().Add(-time.Hour))) // as a backup keeps it
	a.start()
	w.must(os.RemoveAll(a.path("dir")))
	a.write("new=one")
	a.sync()
	a.stop()
	w.must(os.RemoveAll(a.path("")))
	w.must(os.Rename(backup, a.path("")))
	a.start()
	ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second)
	defer cancel()
	err := a.Sync(ctx)
	if status, _ := a.replica.Status(t.Context()); errors.Is(err, context.DeadlineExceeded) || len(status.Held) == 0 {
		t.Errorf("the round gives %v, and %v is held", err, status.Held)
	}
}

// The file changes while the first pack of a long upload is under way.
func TestSmallChangeOvertakesALongUpload(t *testing.T) {
	w := newWorld(t)
	a := w.machine("a")
	a.poll = time.Millisecond
	a.write(noise("large", 1, format.MaxPack+1), "note=one")
	arrived, proceed := make(chan bool), make(chan bool)
	pause := sync.OnceFunc(func() { close(arrived); <-proceed })
	a.setHook(func(ctx context.Context, c memory.Call, do func() error) error {
		if c.Op == backend.Put && strings.HasPrefix(c.Name, "packs") {
			if pause(); w.objects.Size() > 5<<20 {
				return errors.New("the lid is closed")
			}
		}
		return do()
	})
	a.start()
	<-arrived
	a.write("note=two")
	a.publish()
	close(proceed)
	_ = a.try()
	a.stop()
	w.join("b").has("note=two")
}

func TestSmallFilesAreStoredBeforeALargeOneBegins(t *testing.T) {
	w := newWorld(t)
	a := w.join("a")
	a.write(noise("large", 1, format.MaxPack+1), "note=one")
	var packs atomic.Int32
	a.setHook(func(_ context.Context, c memory.Call, do func() error) error {
		if c.Op == backend.Put && strings.HasPrefix(c.Name, "packs") && packs.Add(1) > 1 {
			return backend.ErrAway
		}
		return do()
	})
	_ = a.try()
	w.join("b").has("note=one")
}

func TestRemovedFolderTakesItsDeletionsBack(t *testing.T) {
	w := newWorld(t)
	large := noise("d/large", 1, 1<<20)
	a, b := w.join("a", "f=one", "d/g=two", large), w.join("b")
	w.must(os.RemoveAll(a.path("d")))
	a.sync()
	b.sync()
	b.has("f=one")
	w.must(os.Remove(a.path(".resonate/marker")))
	for a.replica.Ping(t.Context()) == nil {
		w.must(timers.Sleep(t.Context(), 10*time.Millisecond))
	}
	a.stop()
	b.sync()
	b.has("f=one", "d/g=two", large)
}

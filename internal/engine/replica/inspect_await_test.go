package replica

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"resonate/locking"
)

var wholeFolder = []locking.Scope{{Kind: locking.Tree}}

func TestAwaitPublishedBeforeRunWaitsForTheFirstScan(t *testing.T) {
	t.Parallel()
	n, done := newNode(t, "n", tree{"f": "f"}), make(chan error, 1)
	n.tune = func(r *Replica) {
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		if err := r.AwaitPublished(ended, wholeFolder); !errors.Is(err, context.Canceled) {
			t.Errorf("without Run: got %v, want the context's error", err)
		}
		go func() { done <- r.AwaitPublished(t.Context(), wholeFolder) }()
	}
	n.start()
	if err := <-done; err != nil || n.entry("f") == nil {
		t.Errorf("got %v and the entry %v, want the file that the first scan finds", err, n.entry("f"))
	}
}

func TestAwaitOwnChangesReadsQueuedEvents(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", nil)
	for name := range strings.FieldsSeq("a b c d e f g h") {
		n.write(name, name)
		if err := n.replica().AwaitOwnChanges(t.Context(), maxWait); err != nil || n.entry(name) == nil {
			t.Fatalf("%s: got %v and no entry, want the file that was written before the call", name, err)
		}
	}
}

func TestOnlyFsyncIgnoresTheFirstScan(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", tree{"f": "f"})
	r := n.replica()
	if err := n.wait("", maxWait); err != nil {
		t.Fatal(err)
	}
	n.inLoop(func(r *Replica) { r.catalog.SetScanned(false) })
	short, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := r.AwaitPublished(short, wholeFolder); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("AwaitPublished: got %v, want a time-out", err)
	}
	long, cancel := context.WithTimeout(t.Context(), maxWait)
	defer cancel()
	if err := errors.Join(r.AwaitSyncLevel(long, []string{"f"}, ReachPeer), long.Err()); err != nil {
		t.Errorf("AwaitSyncLevel: got %v, want no wait", err)
	}
}

func TestIndexDoesNotClearTheProblemOfTheHistory(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", nil)
	n.inLoop(func(r *Replica) {
		tempsHost{r.applier}.Failed(syscall.ENOSPC)
		catalogHost{r}.Failed(syscall.EROFS)
		catalogHost{r}.Failed(nil)
	})
	if got := n.status().Problems; len(got) != 1 || !strings.Contains(got[0].Cause, "history") {
		t.Errorf("got %v, want the problem of the history", got)
	}
}

// The watcher is ready for a waiter and for the first scan at the same moment, and either may come first.
func TestWaitBeforeTheFirstScanNeedsNoSecondScan(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", tree{"f": "f"})
	if err := n.wait("", maxWait); err != nil {
		t.Fatal(err)
	}
	for listed, want := range map[int64]bool{0: true, 1: false} {
		w := &waiter{asked: time.Now()}
		n.inLoop(func(r *Replica) {
			r.scanner.firstListed.Store(listed)
			r.scanForWaiter(w)
		})
		if w.scanned != want {
			t.Errorf("listed at %d: the first scan suffices = %v, want %v", listed, w.scanned, want)
		}
	}
}

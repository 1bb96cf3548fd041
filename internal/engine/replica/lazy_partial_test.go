package replica

import (
	"os"
	"reflect"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"resonate/internal/engine/transfer"
	"resonate/internal/test/level"
)

// stallingPair connects a node that has tr with a lazy one. Once still is set, the streams that download whole files
// stand still, until release is called.
func stallingPair(t *testing.T, tr tree) (a, b *node, still *atomic.Bool, release func()) {
	a, b = startNode(t, "a", tr), newNode(t, "b", nil)
	b.o.Lazy = true
	b.tune = func(r *Replica) { r.backlog.transfers.Silence = time.Hour }
	b.start()
	still = new(atomic.Bool)
	goOn := make(chan struct{})
	release = sync.OnceFunc(func() { close(goOn) })
	w := newWire(a, b)
	download := runtime.FuncForPC(reflect.ValueOf((*transfer.Receiver).FetchFrom).Pointer()).Name()
	w.onRead = func(int64) {
		if stack := string(debug.Stack()); still.Load() && strings.Contains(stack, download) && strings.Contains(stack, "fetchPart") {
			<-goOn
		}
	}
	w.restore()
	t.Cleanup(release)
	until(t, "b knows the names", func() bool { return len(b.elsewhere("")) == len(tr) })
	return a, b, still, release
}

// A peer appends to a file that a lazy node is reading during its download.
func TestEditDoesNotWaitForADownload(t *testing.T) {
	t.Parallel()
	long := noise(1, 8<<20)
	a, b, still, release := stallingPair(t, tree{"f": long})
	still.Store(true)
	c, err := b.replica().FetchAhead(t.Context(), "f")
	if err != nil || c == nil {
		t.Fatalf("got %v, %v", c, err)
	}
	defer c.Close()
	a.appendTo("f")
	until(t, "b has the edit in its tree", func() bool { return b.entry("f").Size > int64(len(long)) })
	release()
	settled(t, a, b)
}

// A program reads the end and some of the middle of a large file, while the rest of the download is stalled.
func TestWantedRangesComeFirst(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	long := noise(1, 40<<20)
	a, b, still, release := stallingPair(t, tree{"f": long, "short": "short"})
	if c, err := b.replica().FetchAhead(t.Context(), "short"); c != nil || err != nil || b.tree()["short"] != "short" {
		t.Errorf("a short file: got %v, %v, want it here", c, err)
	}
	still.Store(true)
	c, err := b.replica().FetchAhead(t.Context(), "f")
	if err != nil || c == nil || c.Size() != int64(len(long)) {
		t.Fatalf("got %v, %v", c, err)
	}
	defer c.Close()
	reads := func(offset, size int64) {
		t.Helper()
		got := make([]byte, size)
		if err := c.Await(t.Context(), offset, size); err != nil {
			t.Fatalf("%d bytes at %d: %v", size, offset, err)
		}
		if n, err := c.File().ReadAt(got, offset); string(got) != long[offset:offset+size] {
			t.Errorf("%d bytes at %d: got %d, %v, or others than those of the file", size, offset, n, err)
		}
	}
	reads(40<<20-4096, 4096)
	reads(36<<20, 1<<20)
	if c.Over() {
		t.Error("all of it has come")
	}
	release()
	reads(0, int64(len(long)))
	until(t, "all of it is here", c.Over)
	info, err := os.Stat(b.path("f"))
	if same, _ := c.File().Stat(); err != nil || !os.SameFile(info, same) {
		t.Errorf("the file at the path is another one: %v", err)
	}
	settled(t, a, b)
}

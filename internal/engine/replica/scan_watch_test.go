package replica

import "testing"

// Close must end the watcher even without a Run.
func TestOpenStartsTheWatcherAndCloseEndsIt(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", tree{"d/f": "before"})
	settled(t, a)
	open := func() (r *Replica) {
		t.Helper()
		a.dead.Store(false)
		if err := a.onceReleased(func() (err error) { r, err = Open(a.o); return err }); err != nil {
			t.Fatal(err)
		}
		return r
	}
	a.end()
	r := open()
	if r.Close(); r.watcher == nil && !r.scanner.interrupted {
		t.Fatal("the folder is not watched after a clean stop")
	}
	if r.watcher != nil {
		select {
		case _, open := <-r.watcher.Batches():
			if open {
				t.Error("the watcher delivers after Close")
			}
		default:
			t.Error("the watcher has outlived Close")
		}
	}
	r = open() // the last one did not end cleanly
	if r.Close(); r.watcher != nil {
		t.Error("the folder is watched during a recovery")
	}
}

func TestChangeBetweenOpenAndRunIsPublished(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", tree{"d/f": "before"})
	settled(t, a)
	a.end()
	a.tune = func(*Replica) { a.write("d/new/g", "added") }
	a.start()
	until(t, "the new file is published", func() bool { return a.entry("d/new/g").Live() })
}

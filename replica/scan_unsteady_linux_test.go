package replica

import (
	"os"
	"testing"
	"time"

	"resonate/internal/level"
	"resonate/locking"
)

// TestWhatIsAlwaysWrittenHoldsUpNothing has a long file written to all the time, and then left alone.
func TestWhatIsAlwaysWrittenHoldsUpNothing(t *testing.T) {
	level.Soak(t) // the gate has TestBusyFileDelaysNothing of package sim
	needsLinux(t, "leases")
	t.Parallel()
	a, b := startNode(t, "a", tree{"g": "g"}), startNode(t, "b", nil)
	connect(a, b)
	holds(t, tree{"g": "g"}, a, b)
	f, err := os.Create(a.path("disk"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	const size = 512 << 20
	if err := f.Truncate(size); err != nil {
		t.Fatal(err)
	}
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for i := int64(0); ; i++ {
			select {
			case <-stop:
				return
			case <-time.After(time.Millisecond):
				f.WriteAt([]byte{byte(i)}, i%size)
			}
		}
	}()
	until(t, "the file rests", func() (rests bool) {
		a.inLoop(func(r *Replica) { rests = r.at("disk").is(unsteady) })
		return rests
	})
	if err := a.replica().AwaitRead(t.Context(), locking.Scope{Kind: locking.Tree}); err != nil {
		t.Errorf("who lets go of a lock on all waits for it: %v", err)
	}
	a.write("g", "G")
	until(t, "the other file at b, and all at rest", func() (rests bool) {
		a.inLoop(func(r *Replica) { rests = !r.busy(changing&^relinking) && r.at("disk").hashing != nil })
		return rests && b.tree()["g"] == "G"
	})
	close(stop)
	<-stopped
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	until(t, "the file at b", func() bool {
		info, err := os.Stat(b.path("disk"))
		return err == nil && info.Size() == size
	})
}

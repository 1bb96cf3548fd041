package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"resonate/control"
	"resonate/internal/level"
	"resonate/locking"
)

// TestAskedAgainAfterARestart repeats a request with its ID after the daemon restarts. The lock lasts as long as the
// new response says.
func TestAskedAgainAfterARestart(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	for name, known := range map[string]bool{"at once": false, "when the daemon knows of it": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b := pairOf(t, nil)
			if a.desk.Status().Leads == locking.NodeID(a.Replica().Node()) { // a leader restarts all TTLs when it starts
				a, b = b, a
			}
			q := control.LockRequest{Resource: control.Resource{Path: "f"}, TTL: 6 * time.Second, RequestID: "a-request-of-this-script"}
			first, err := a.Locks().Lock(t.Context(), q)
			if err != nil {
				t.Fatal(err)
			}
			a.end()
			eventually(t, "half of its time is over", func() string {
				if left := time.Until(*first.Expires); left > q.TTL/2 {
					return fmt.Sprint(left, " are left")
				}
				return ""
			})
			a.peers = []string{b.address()}
			a.start()
			for known && !a.desk.Check(locking.Scope{Kind: locking.OnePath, Path: "f"}, locking.Token(first.Token)) {
				time.Sleep(time.Millisecond)
			}
			again, err := a.Locks().Lock(t.Context(), q)
			if err != nil || again.Token != first.Token {
				t.Fatalf("asked again: got %+v and %v, want the lock %+v", again, err, first)
			}
			if err := a.Locks().Watch(t.Context(), again.ID); !errors.Is(err, control.ErrNotHeld) {
				t.Errorf("got %v, want its end", err)
			}
			if early := time.Until(*again.Expires); early > 100*time.Millisecond {
				t.Errorf("it has ended %v before the time that was said", early)
			}
		})
	}
}

// TestUnlockAfterARestart restarts a daemon while a command runs under a lock. The command's changes are sent before
// the next holder gets the lock.
func TestUnlockAfterARestart(t *testing.T) {
	t.Parallel()
	a, b := pairOf(t, map[string]string{"f": "base"})
	b, a = keeperFirst(a, b) // which stays up here
	held := a.locks("f", 30*time.Second)
	a.end()
	a.peers = []string{b.address()}
	a.start()
	f := locking.Scope{Kind: locking.OnePath, Path: "f"}
	eventually(t, "the lock is known again", func() string {
		if !a.desk.Check(f, locking.Token(held.Token)) {
			return "it is not"
		}
		return ""
	})
	read := make(chan string, 1)
	go func() {
		q := control.LockRequest{Resource: control.Resource{Path: "f"}, TTL: time.Hour, Wait: time.Minute}
		if _, err := b.Locks().Lock(t.Context(), q); err != nil {
			t.Error(err)
		}
		read <- b.read("f")
	}()
	eventually(t, "the other waits", func() string {
		if list, err := a.Locks().Locks(t.Context(), control.Resource{Path: "f"}); err != nil || len(list) != 2 {
			return "it does not"
		}
		return ""
	})
	a.write("f", "the command's")
	if err := a.Locks().Unlock(t.Context(), held.ID); err != nil {
		t.Fatal(err)
	}
	if got := <-read; got != "the command's" {
		t.Errorf("the next one has the lock, and reads %q", got)
	}
	settled(t, a, b)
	if names := a.names(); len(names) != 1 {
		t.Errorf("afterwards there are %q", names)
	}
}

// TestUnlockJustAfterARestart changes a large file under a lock while the daemon is down, and unlocks as soon as it is
// back. The next holder gets the file, although reading it exceeds the time limit for sending.
func TestUnlockJustAfterARestart(t *testing.T) {
	level.E2E(t)
	if testing.Short() {
		t.Skip("takes some seconds")
	}
	t.Parallel()
	var slow atomic.Bool
	a, b := pairOf(t, map[string]string{"film": "before"}, slowOnce(&slow))
	b, a = keeperFirst(a, b) // which stays up here
	held := a.locks("film", time.Minute)
	a.end()
	const size = 512 << 20
	if err := os.Truncate(filepath.Join(a.dir, "film"), size); err != nil {
		t.Fatal(err)
	}
	slow.Store(true)
	a.peers = []string{b.address()}
	a.start()
	next := make(chan error, 1)
	go func() {
		_, err := b.Locks().Lock(t.Context(), control.LockRequest{Resource: held.Resource, TTL: time.Minute, Wait: time.Minute})
		next <- err
	}()
	if err := a.Locks().Unlock(t.Context(), held.ID); err != nil {
		t.Errorf("unlock: %v", err)
	}
	if err := <-next; err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(filepath.Join(b.dir, "film")); err != nil || info.Size() != size {
		t.Errorf("b has the lock, and finds %v, %v", info, err)
	}
	settled(t, a, b)
	if names := a.names(); !slices.Equal(names, []string{"film"}) {
		t.Errorf("afterwards there are %q", names)
	}
}

// TestUnlockThroughAnotherNode releases a lock through another machine, while its holder has unsent changes. The next
// holder gets them.
func TestUnlockThroughAnotherNode(t *testing.T) {
	t.Parallel()
	var stuck atomic.Bool
	a, b := pairOf(t, map[string]string{"f": "before"}, stuckWhile(&stuck))
	for _, pair := range [][2]*machine{{a, b}, {b, a}} {
		holder, other := pair[0], pair[1]
		held := holder.locks("f", time.Minute)
		stuck.Store(true)
		holder.write("f", holder.name)
		time.AfterFunc(time.Second, func() { stuck.Store(false) })
		other.unlocks(held)
		next := other.locks("f", time.Minute)
		if got := other.read("f"); got != holder.name {
			t.Errorf("%s has the lock, and reads %q", other.name, got)
		}
		other.unlocks(next)
	}
	settled(t, a, b)
	if names := a.names(); !slices.Equal(names, []string{"f"}) {
		t.Errorf("afterwards there are %q", names)
	}
}

// TestUnlockOverAThird releases a lock through a machine that reaches the holder only through a third. The next holder
// gets the holder's unsent changes.
func TestUnlockOverAThird(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	var stuck atomic.Bool
	hub, b, c := starOf(t, map[string]string{"f": "before"}, stuckWhile(&stuck))
	for _, pair := range [][2]*machine{{b, c}, {c, b}} {
		holder, other := pair[0], pair[1]
		held := holder.locks("f", time.Minute)
		stuck.Store(true)
		holder.write("f", holder.name)
		time.AfterFunc(2*time.Second, func() { stuck.Store(false) })
		other.unlocks(held)
		next := other.locks("f", time.Minute)
		if got := other.read("f"); got != holder.name {
			t.Errorf("%s has the lock, and reads %q", other.name, got)
		}
		other.unlocks(next)
	}
	settled(t, hub, b, c)
	if names := hub.names(); len(names) != 1 {
		t.Errorf("afterwards there are %q", names)
	}
}

// TestBatchOverARestart restarts a daemon while a command runs under a lock, with changes before, during and after. The
// peers get all of them as one operation at the release.
func TestBatchOverARestart(t *testing.T) {
	t.Parallel()
	a, b := pairOf(t, map[string]string{"f": "f"})
	b, a = keeperFirst(a, b) // which stays up here
	if err := os.Mkdir(filepath.Join(a.dir, "d"), 0o755); err != nil {
		t.Fatal(err)
	}
	a.write("d/old", "old")
	b.comes("d/old", "old")
	q := control.LockRequest{Resource: control.Resource{Path: "d", Below: true}, TTL: 20 * time.Second, Batch: true}
	held, err := a.Locks().Lock(t.Context(), q)
	if err != nil {
		t.Fatal(err)
	}
	a.write("d/before", "new")
	a.end()
	a.write("d/meanwhile", "new")
	a.peers = []string{b.address()}
	a.start()
	a.write("d/afterwards", "new")
	a.write("g", "elsewhere")
	b.comes("g", "elsewhere")
	if _, err := a.Locks().Renew(t.Context(), held.ID, q.TTL); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadDir(filepath.Join(b.dir, "d")); err != nil || len(got) != 1 {
		t.Errorf("b sees %v before the command has ended, %v", got, err)
	}
	a.unlocks(held)
	settled(t, a, b)
	stamp := a.agreed("d/before").Author.Stamp
	for _, path := range []string{"d/meanwhile", "d/afterwards"} {
		if got := a.agreed(path); b.read(path) != "new" || got.Author.Stamp != stamp {
			t.Errorf("%s: b reads %q; its stamp is %v, and not %v", path, b.read(path), got.Author.Stamp, stamp)
		}
	}
}

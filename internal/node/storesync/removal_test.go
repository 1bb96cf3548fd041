package storesync_test

import (
	"context"
	"errors"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"resonate/internal/network/members"
	"resonate/internal/store/backend"
	"resonate/internal/store/format"
	"resonate/internal/store/memory"
)

func (m *machine) forget(other *machine) {
	m.must(m.replica.ChangeMembers(m.t.Context(), func(set *members.Set) error {
		_, err := set.Forget(members.ID(other.replica.Node()), time.Now())
		return err
	}))
}

func TestRemovalStopsUploadsUntilResume(t *testing.T) {
	w := newWorld(t)
	gone := w.join("gone", "f=one")
	a, b := w.join("a"), w.join("b")
	a.forget(gone)
	for _, m := range []*machine{a, b} { // b learns it from the last head of a
		m.write(m.name + "=secret")
		m.takeCalls()
		err := m.try()
		if calls := m.takeCalls(); err == nil || !m.Status().Stopped || count(calls, backend.Put, "") != 1 || count(calls, backend.Put, "heads") != 1 {
			t.Fatalf("%s: %v, after the requests %v", m.name, err, calls)
		}
		m.reports("revoke its credentials")
		if m.try() == nil || len(m.takeCalls()) > 0 {
			t.Fatalf("%s goes on", m.name)
		}
	}
	gone.write("f=by the removed machine")
	_ = gone.try() // it may have learned of its removal
	a.start()
	if a.try() == nil {
		t.Fatal("a goes on after a restart")
	}
	w.must(a.Resume(t.Context()))
	w.must(b.Resume(t.Context()))
	a.sync()
	a.has("f=one", "a=secret", "b=secret")
	if left := append(w.names("packs/"+gone.replica.Node().String()), w.names("heads/"+gone.replica.Node().String())...); len(left) > 0 {
		t.Errorf("the store still has %v", left)
	}
	w.join("c").has("f=one", "a=secret", "b=secret")
}

func TestStoreIsNotUsedWhileAWriterIsSuspended(t *testing.T) {
	w := newWorld(t)
	laptop, a := w.join("laptop", "f=one"), w.join("a")
	var kept atomic.Bool
	a.suspension = func(node string) error {
		if node != laptop.replica.Node().String() || kept.Load() {
			return nil
		}
		return errors.New("resonate machines keep laptop")
	}
	a.start()
	laptop.write("f=two")
	laptop.sync()
	a.write("new=secret")
	a.takeCalls()
	if err, calls := a.try(), a.takeCalls(); err == nil || len(calls) > 0 {
		t.Fatalf("got %v, after the requests %v", err, calls)
	}
	a.reports("machines keep")
	kept.Store(true)
	a.sync()
	a.has("f=two", "new=secret")
}

func TestPausedMachinePassesOnARemoval(t *testing.T) {
	w := newWorld(t)
	gone := w.join("gone", "f=one")
	a, b := w.join("a"), w.join("b")
	_, err := a.replica.Pause(t.Context(), 0)
	w.must(err)
	a.write("draft=text")
	a.forget(gone)
	if a.try() == nil || b.try() == nil || !b.Status().Stopped {
		t.Fatal("b goes on uploading")
	}
	b.has("f=one")
}

// The stranger has the data key, but no member has admitted it.
func TestHeadOfAStrangerDoesNotCount(t *testing.T) {
	w := newWorld(t)
	a := w.join("a")
	key := format.NewPhrase().MemberKey()
	stranger := members.New(key)
	_, _ = stranger.Admit(a.replica.Members().Key(), "", time.Now())
	_, _ = stranger.Forget(members.ID(a.replica.Node()), time.Now())
	h := &format.Head{Name: format.HeadName([16]byte(stranger.Key().ID()), 1), Members: stranger.Encode()}
	sealed, err := w.keys.SealHead(h, key)
	w.must(err)
	w.objects.Set(h.Name.String(), sealed)
	a.sync()
	a.reports("its writer is not a member")
	if len(a.replica.Members().List()) != 2 {
		t.Errorf("the members are %v", a.replica.Members().List())
	}
}

func TestCloneStopsAMachine(t *testing.T) {
	w := newWorld(t)
	a := w.join("a", "f=one")
	name, _ := format.ParseName(w.names("heads")[0])
	h, err := w.keys.OpenHead(name, w.objects.Bytes(name.String()))
	w.must(err)
	h.Name.Number++
	sealed, err := w.keys.SealHead(h, a.replica.Identity().Private())
	w.must(err)
	w.objects.Set(h.Name.String(), sealed)
	w.must(os.Remove(a.path("f")))
	a.takeCalls()
	if a.try() == nil || count(a.takeCalls(), backend.Put, "") > 0 {
		t.Error("the machine goes on")
	}
	a.reports("a node's state was copied")
	w.must(a.Resume(t.Context()))
	w.join("b").has()
}

// lostLaptop returns a machine, and another that has uploaded work which the first has not fetched.
func lostLaptop(w *world) (a, laptop *machine) {
	a, laptop = w.join("a", "thesis=one"), w.join("laptop")
	a.sync()
	laptop.write("thesis=two", "chapter=new")
	laptop.sync()
	return a, laptop
}

func TestUploadsBeforeARemovalAreKept(t *testing.T) {
	w := newWorld(t)
	b := w.join("b")
	a, laptop := lostLaptop(w)
	a.forget(laptop)
	for _, m := range []*machine{a, b} {
		if m.try() == nil {
			t.Fatalf("%s goes on", m.name)
		}
		m.has("thesis=two", "chapter=new")
	}
	w.must(a.Resume(t.Context()))
	a.reports("")
	if left := w.names("packs/" + laptop.replica.Node().String()); len(left) > 0 {
		t.Errorf("the store still has %v", left)
	}
	w.join("c").has("thesis=two", "chapter=new")
}

func TestUploadsAfterARemovalDoNotCount(t *testing.T) {
	w := newWorld(t)
	a, laptop := lostLaptop(w)
	a.forget(laptop)
	laptop.write("thesis=three")
	laptop.sync()
	_ = a.try()
	a.reports("after its removal")
	w.must(a.Resume(t.Context()))
	a.has("thesis=one")
}

func TestRemovalWhileTheStoreIsAwayLeavesTheChoice(t *testing.T) {
	w := newWorld(t)
	a, laptop := lostLaptop(w)
	a.forget(laptop)
	a.setHook(func(context.Context, memory.Call, func() error) error { return errors.New("away") })
	_ = a.try()
	a.setHook(nil)
	_ = a.try()
	a.has("thesis=one")
	a.reports("nobody has fetched the changes to 2 files")
	w.must(a.Resume(t.Context()))
	a.has("thesis=two", "chapter=new")
}

// The machine that removes the laptop does not store one of its files.
func TestPacksOfARemovedMachineStayWhileTheyAreNeeded(t *testing.T) {
	w := newWorld(t)
	b := w.join("b")
	_, err := b.replica.Ignore(t.Context(), []string{"chapter"})
	w.must(err)
	a, laptop := lostLaptop(w)
	b.sync()
	b.forget(laptop)
	_ = b.try()
	b.reports("may be only in the store")
	w.must(b.Resume(t.Context()))
	b.collect()
	_ = a.try()
	if !a.files()["chapter=new"] {
		t.Errorf("a has only %v", a.files())
	}
}

func TestWorkOfAMachineThatHasLeftCounts(t *testing.T) {
	w := newWorld(t)
	a := w.join("a", "f=draft")
	b := w.join("b")
	b.write("f=final")
	b.sync()
	b.forget(b)
	_ = b.try() // it writes its last head, and stops
	_ = a.try()
	w.must(a.Resume(t.Context()))
	a.has("f=final")
}

func TestStrangerCannotPassForAMachineThatHasLeft(t *testing.T) {
	w := newWorld(t)
	a := w.join("a")
	key := format.NewPhrase().MemberKey()
	stranger := members.New(key)
	_, _ = stranger.Admit(a.replica.Members().Key(), "", time.Now())
	_, err := stranger.Forget(stranger.Key().ID(), time.Now())
	w.must(err)
	h := &format.Head{Name: format.HeadName([16]byte(stranger.Key().ID()), 1), Members: stranger.Encode(), Last: true}
	sealed, err := w.keys.SealHead(h, key)
	w.must(err)
	w.objects.Set(h.Name.String(), sealed)
	a.sync()
	a.reports("its writer is not a member")
}

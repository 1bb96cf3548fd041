package store_test

import (
	"os"
	"testing"
	"time"

	"resonate/internal/store/format"
	"resonate/internal/store/memory"
	"resonate/members"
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
		if calls := m.takeCalls(); err == nil || !m.Status().Stopped || count(calls, memory.Put, "") != 1 || count(calls, memory.Put, "heads") != 1 {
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
	if a.try() == nil || count(a.takeCalls(), memory.Put, "") > 0 {
		t.Error("the machine goes on")
	}
	a.reports("a node's state was copied")
	w.must(a.Resume(t.Context()))
	w.join("b").has()
}

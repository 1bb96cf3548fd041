package storesync_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"resonate/internal/network/members"
	"resonate/internal/node/storesync"
	"resonate/internal/store/backend"
)

func TestARemovedStoreIsStillRead(t *testing.T) {
	w := newWorld(t)
	b := w.join("b")
	a, _ := lostLaptop(w)
	w.must(a.replica.ChangeMembers(t.Context(), func(set *members.Set) error {
		_, err := set.Forget(w.keys.Member.ID(), time.Now())
		return err
	}))
	_ = a.try() // it writes its last head
	fresh := w.machine("fresh")
	fresh.start()
	for _, m := range []*machine{b, fresh} {
		_ = m.try()
		m.reports("only read")
		m.has("thesis=two", "chapter=new")
	}
	if calls := fresh.takeCalls(); count(calls, backend.Put, "") > 0 {
		t.Errorf("the new machine has written: %v", calls)
	}
}

func TestUnfetchedFetchesAndNamesTheRest(t *testing.T) {
	w := newWorld(t)
	b := w.join("b")
	a, _ := lostLaptop(w)
	if left, err := a.Unfetched(t.Context()); err != nil || len(left) > 0 {
		t.Errorf("a: got %v and %v, want nothing", left, err)
	}
	a.has("thesis=two", "chapter=new")
	for _, pack := range w.names("packs") {
		w.must(w.objects.Delete(t.Context(), pack))
	}
	if left, err := b.Unfetched(t.Context()); !strings.Contains(fmt.Sprint(left), "chapter") {
		t.Errorf("b: got %v and %v, want the file whose pack is late", left, err)
	}
}

func TestAMachineThatMovesLeavesANotice(t *testing.T) {
	w := newWorld(t)
	a, b := w.join("a", "f=one"), w.join("b")
	a.stop()
	w.must(storesync.Leave(t.Context(), w.objects, w.keys, a.replica.Node(), filepath.Join(a.replica.State(), "store")))
	_ = b.try()
	b.reports("has moved to another address")

	w.must(w.objects.Delete(t.Context(), w.names("packs")[0])) // the copy has the notice, and lacks a pack
	a.start()
	a.sync()
	b.sync()
	b.reports("")
	w.join("c").has("f=one")
}

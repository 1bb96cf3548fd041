package storesync_test

import (
	"testing"

	"resonate/internal/store/backend"
)

// retire has m remove another machine and resume. It returns the directory of that one's packs.
func (m *machine) retire(other *machine) (packs string) {
	m.t.Helper()
	m.forget(other)
	_ = m.try() // it stops
	m.must(m.Resume(m.t.Context()))
	return "packs/" + other.replica.Node().String()
}

func TestThePacksOfARetiredMachineAreAdopted(t *testing.T) {
	w, film := newWorld(t), noise("film", 1, 2<<20)
	old, b := w.join("old", film), w.join("b")
	packs := b.retire(old)
	b.start()
	b.collect()
	c := w.join("c") // it need not resume
	c.has(film)
	if calls := append(b.takeCalls(), c.takeCalls()...); count(calls, backend.Put, "packs") > 0 || b.Status().Size < 2<<20 {
		t.Errorf("the store has %d bytes, after the requests %v", b.Status().Size, calls)
	}

	w.must(w.objects.Delete(t.Context(), w.names(packs)[0]))
	b.collect()
	w.join("d").has(film)
}

func TestLittleIsCopiedFromARetiredMachine(t *testing.T) {
	w := newWorld(t)
	b := w.join("b")
	_, err := b.replica.Ignore(t.Context(), []string{"note"})
	w.must(err)
	old := w.join("old", "note=only in the store")
	b.sync()
	if left := w.names(b.retire(old)); len(left) > 0 {
		t.Errorf("the store still has %v", left)
	}
	w.join("c").has("note=only in the store")
}

func TestANewMachineStopsAfterATheft(t *testing.T) {
	w := newWorld(t)
	w.join("unaware")
	a, laptop := lostLaptop(w)
	a.forget(laptop)
	_ = a.try()
	c := w.machine("c")
	c.start()
	_ = c.try()
	c.reports("revoke its credentials")
	c.has("thesis=two", "chapter=new")
}

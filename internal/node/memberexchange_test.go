package node

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/network/machine"
	"resonate/internal/test/level"
)

// A household is three computers that share docs. The server and the laptop also share bank.
type household struct {
	desktop, server                                computer
	docs, serverDocs, laptopDocs, bank, laptopBank *testNode
}

func newHousehold(t *testing.T) (h household) {
	t.Parallel()
	laptop := newComputer(t, "laptop")
	h.desktop, h.server = newComputer(t, "desktop"), newComputer(t, "server")
	h.docs, h.serverDocs, h.laptopDocs = h.desktop.folder("docs"), h.server.folder("docs"), laptop.folder("docs")
	h.bank, h.laptopBank = h.server.folder("bank"), laptop.folder("bank")
	h.docs.joins(h.serverDocs)
	h.laptopDocs.joins(h.serverDocs)
	h.laptopBank.joins(h.bank)
	h.desktop.links(h.laptopDocs)
	h.desktop.links(h.serverDocs)
	h.server.links(h.docs)
	h.server.links(h.laptopDocs)
	h.server.links(h.laptopBank)
	return h
}

// removeLaptop records the removal on the desktop.
func (h household) removeLaptop() {
	if _, err := h.desktop.Update(func(k *machine.Known) error { k.Remove(k.Of(h.laptopDocs.nodeID()), time.Now()); return nil }); err != nil {
		h.desktop.t.Fatal(err)
	}
}

func (h household) bankRefusal() error {
	return h.bank.trusted(h.laptopBank.replica.Identity().PublicKey())
}

func (m *testNode) pause() {
	if _, err := m.replica.Pause(m.t.Context(), 0); err != nil {
		m.t.Fatal(err)
	}
}

func (m *testNode) has(path string) bool {
	_, err := os.Stat(filepath.Join(m.dir, path))
	return err == nil
}

func TestStoppedFolderDeliversARemoval(t *testing.T) {
	level.Slow(t)
	h := newHousehold(t)
	h.docs.end()
	h.serverDocs.pause()
	h.removeLaptop()
	unreached, err := DeliverRemovals(t.Context(), h.desktop.Store, h.docs.nodeID(), Routes{})
	if err != nil || unreached != nil || !h.serverDocs.forgot(h.laptopDocs) {
		t.Fatalf("got %q unreached, %v; the server knows %s", unreached, err, h.serverDocs.knows())
	}
	h.bank.RefreshMachines() // these nodes have no control socket
	eventually(t, "the session ends", func() string {
		if st, _ := h.laptopBank.replica.Status(t.Context()); st.Peers[0].State == "connected" {
			return "connected"
		}
		return ""
	})
	if !strings.Contains(h.bank.log.String(), "resonate machines keep laptop") {
		t.Error("the log does not name the remedy")
	}

	h.bank.end()
	h.bank.write("new", "secret")
	h.bank.start()
	st := control.Status{Peers: []control.Peer{{ID: h.laptopBank.nodeID()}}}
	if h.bank.NameMachines(&st); h.bankRefusal() == nil || !st.Peers[0].Suspended || h.bank.forgot(h.laptopBank) {
		t.Fatalf("after a restart: got the refusal %v, and %+v", h.bankRefusal(), st.Peers)
	}
	if _, err := h.server.Update(func(k *machine.Known) error { k.Keep(k.Of(h.laptopBank.nodeID())); return nil }); err != nil {
		t.Fatal(err)
	}
	h.bank.RefreshMachines()
	settled(t, h.bank, h.laptopBank)
}

func TestPausedFolderTellsAMemberThatReturns(t *testing.T) {
	level.Slow(t)
	h := newHousehold(t)
	h.docs.pause()
	h.docs.write("draft", "text")
	h.serverDocs.end()
	h.removeLaptop()
	if m, err := h.docs.Forget(t.Context(), h.laptopDocs.nodeID()); err != nil || !slices.Equal(m.Unreached, []string{"server"}) {
		t.Fatalf("got %q unreached, %v; want the server", m.Unreached, err)
	}
	h.serverDocs.start()
	eventually(t, "the server hears of it", func() string {
		if !h.serverDocs.forgot(h.laptopDocs) || h.bankRefusal() == nil {
			return h.serverDocs.knows()
		}
		return ""
	})
	if !h.docs.replica.IsPaused(t.Context()) || h.serverDocs.has("draft") {
		t.Error("the pause has ended")
	}
}

func TestForgetInAPausedFolderSuspendsNothing(t *testing.T) {
	level.Slow(t)
	h := newHousehold(t)
	h.docs.pause()
	if m, err := h.docs.Forget(t.Context(), h.laptopDocs.nodeID()); err != nil || m.Unreached != nil || !h.serverDocs.forgot(h.laptopDocs) {
		t.Fatalf("got %q unreached, %v; the server knows %s", m.Unreached, err, h.serverDocs.knows())
	}
	if err := h.bankRefusal(); err != nil {
		t.Error(err)
	}
}

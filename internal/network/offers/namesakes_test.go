package offers

import (
	"path/filepath"
	"testing"
	"time"
)

func TestNamesakesAreDistinguished(t *testing.T) {
	want := map[string]string{"/u/work/notes": "u/work", "/v/work/notes": "v/work", "/u/home/notes": "home", "/u/music": ""}
	var all []Offer
	for at := range want {
		all = append(all, Offer{Folder: filepath.Base(at), Node: at, Path: at})
	}
	for _, o := range all {
		if got := distinction(o, all); got != want[o.Path] {
			t.Errorf("%s: got %q, want %q", o.Path, got, want[o.Path])
		}
	}
}

func TestOfferEndsWhenTheMachineHasTheFolder(t *testing.T) {
	a, _ := newAgent(t)
	var nodes []string
	a.Members = func() []string { return nodes }
	a.Machine = func(node string) (string, string) { return "", node[:1] }
	if err := a.Store.Edit(func(o *Offer) bool { o.MachineID = "l"; return true }); err != nil {
		t.Fatal(err)
	}
	for _, node := range []string{"laptop's dead node", "server", "laptop"} {
		nodes = append(nodes, node)
		if err := a.Refresh(); err != nil || a.Open() != (node != "laptop") {
			t.Errorf("with %q: got open %v, %v", nodes, a.Open(), err)
		}
	}
}

func TestRestoredOfferDoesNotAdmitARemovedMachine(t *testing.T) {
	a, _ := newAgent(t)
	all, _ := a.Store.Load()
	if a.Expelled = (map[string]time.Time{all[0].Peer: time.Now()}); a.Open() {
		t.Error("the offer is open")
	}
}

func TestOfferWaitsWhileItsMachineIsSuspended(t *testing.T) {
	a, _ := newAgent(t)
	for _, suspended := range []bool{true, false} {
		a.Suspended = func(string) bool { return suspended }
		if err := a.Refresh(); err != nil || a.Open() == suspended {
			t.Errorf("suspended %v: got open %v, %v", suspended, a.Open(), err)
		}
	}
}

package node

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/network/machine"
	"resonate/internal/network/members"
	"resonate/internal/test/level"
)

// A computer is the homes that several nodes share.
type computer struct {
	t *testing.T
	machine.Store
}

func newComputer(t *testing.T, name string) computer {
	c := computer{t, machine.Store{StateHome: t.TempDir(), ConfigHome: t.TempDir()}}
	if err := c.LockSettings(func() error { return os.WriteFile(c.SettingsPath(), fmt.Appendf(nil, "name = %q\n", name), 0o600) }); err != nil {
		t.Fatal(err)
	}
	return c
}

// folder starts a node on the computer, with a port that it keeps.
func (c computer) folder(name string) *testNode {
	return newMachine(c.t, name, nil, tuned(func(o *Options) {
		o.Folder.StateHome, o.ConfigHome, o.AnyPort = c.StateHome, c.ConfigHome, true
	}))
}

func (m *testNode) nodeID() string { return m.replica.Members().Key().ID().String() }

// links waits until the computer has linked a node to a machine by its claim, and returns that machine.
func (c computer) links(m *testNode) (of *machine.Machine) {
	c.t.Helper()
	eventually(c.t, "the claim of "+m.name+" is known", func() string {
		k, err := c.Load()
		if of = k.Of(m.nodeID()); of == nil || of.Key == "" {
			return fmt.Sprintf("got %+v, %v", of, err)
		}
		return ""
	})
	return of
}

func (c computer) change(of *testNode, change func(*machine.Machine)) {
	c.t.Helper()
	if _, err := c.Update(func(k *machine.Known) error { change(k.Of(of.nodeID())); return nil }); err != nil {
		c.t.Fatal(err)
	}
}

func (m *testNode) forgot(other *testNode) bool {
	return m.replica.Members().Forgotten(other.replica.Members().Key().ID())
}

// A member of one folder takes the laptop's name, and then tries to make a claim of the laptop's key.
func TestImpostorIsNotLinkedToTheMachine(t *testing.T) {
	t.Parallel()
	desktop, laptop := newComputer(t, "desktop"), newComputer(t, "laptop")
	docs, bank, laptopDocs, laptopBank := desktop.folder("docs"), desktop.folder("bank"), laptop.folder("docs"), laptop.folder("bank")
	docs.joins(laptopDocs)
	bank.joins(laptopBank)
	desktop.links(laptopDocs)
	desktop.links(laptopBank)
	namesake, forger := newComputer(t, "laptop").folder("namesake"), newMachine(t, "forger", nil, withoutMachineKey)
	seen := machine.KeyOf(laptopDocs.machines.key) // each member of docs knows it
	forged := ed25519.PrivateKey(slices.Concat(make([]byte, ed25519.SeedSize), seen[:]))
	for _, m := range []*testNode{namesake, forger} {
		m.joins(docs)
		settled(t, m, docs)
	}
	if err := forger.sign(t.Context(), func(set *members.Set) (bool, error) {
		return set.ClaimedProfile(forged, "laptop", "laptop:forged", []string{"127.0.0.1:1"}, false, time.Now())
	}); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the forged profile arrives", func() string {
		if got := docs.knows(); !strings.Contains(got, "forged") {
			return got
		}
		return ""
	})
	if got := desktop.links(namesake).Label(); got != "laptop-2" {
		t.Errorf("the namesake is called %s", got)
	}
	k := docs.learnMachines()
	found := machine.Match(k.Machines, "laptop", "desktop")
	if len(found) != 1 || len(found[0].Nodes) != 2 || found[0] != k.Of(laptopBank.nodeID()) || k.Of(forger.nodeID()).Key != "" {
		t.Errorf("got the machines %+v for laptop, and %+v for the forger", found, k.Of(forger.nodeID()))
	}
	if got := k.Addresses(bank.nodeID(), laptopBank.nodeID(), nil); slices.Contains(got, "127.0.0.1:1") || slices.Contains(got, namesake.address()) {
		t.Errorf("bank dials the laptop at %q", got)
	}
	for _, m := range []*testNode{namesake, forger} {
		if err := bank.trusted(m.replica.Identity().PublicKey()); err == nil {
			t.Errorf("bank trusts the %s", m.name)
		}
	}
}

// withoutMachineKey puts a file where the machine's directory should be, which even root cannot write to.
func withoutMachineKey(m *testNode) {
	dir := filepath.Join(m.home, "state", "resonate")
	if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, "machine"), nil, 0o600)); err != nil {
		m.t.Fatal(err)
	}
}

func TestFolderRunsWithoutTheMachinesDirectory(t *testing.T) {
	a, b := newMachine(t, "a", map[string]string{"f": "a's"}), newMachine(t, "b", nil, withoutMachineKey)
	b.joins(a)
	settled(t, a, b)
	b.learnMachines()
	if got := strings.Count(b.log.String(), "cannot update the list of machines"); got != 1 {
		t.Errorf("got %d warnings, want one", got)
	}
}

func TestRemovalReachesRunningAndStoppedFolders(t *testing.T) {
	t.Parallel()
	desktop, laptop := newComputer(t, "desktop"), newComputer(t, "laptop")
	docs, bank, laptopDocs, laptopBank := desktop.folder("docs"), desktop.folder("bank"), laptop.folder("docs"), laptop.folder("bank")
	server, accomplice := newMachine(t, "server", nil), newMachine(t, "accomplice", nil)
	laptopDocs.joins(docs)
	bank.joins(server)
	laptopBank.joins(server)
	desktop.links(laptopDocs)
	desktop.links(laptopBank)
	bank.end()
	if _, err := desktop.Update(func(k *machine.Known) error { k.Remove(k.Of(laptopDocs.nodeID()), time.Now()); return nil }); err != nil {
		t.Fatal(err)
	}
	accomplice.joins(laptopBank)
	allKnow(t, laptopBank.knows(), server)

	docs.wake()
	bank.start()
	eventually(t, "the laptop is forgotten", func() string {
		if !docs.forgot(laptopDocs) || !bank.forgot(laptopBank) || !server.forgot(laptopBank) {
			return docs.knows() + "; " + bank.knows() + "; " + server.knows()
		}
		return ""
	})
	if server.replica.Members().Is(accomplice.replica.Members().Key()) {
		t.Error("the node that the laptop admitted after its removal is a member")
	}
}

func TestRemovalOutlastsARestoreOfTheState(t *testing.T) {
	t.Parallel()
	desktop, laptop := newMachine(t, "desktop", nil), newMachine(t, "laptop", nil)
	laptop.joins(desktop)
	settled(t, laptop, desktop)
	laptop.end()
	if got := desktop.remoteContacts(); got != nil {
		t.Errorf("a peer on this machine would start discovery: %v", got)
	}
	file := folder.MembersPath(desktop.replica.State())
	backup, readErr := os.ReadFile(file)
	_, err := desktop.Forget(t.Context(), laptop.nodeID())
	desktop.end()
	if err := errors.Join(readErr, err, os.WriteFile(file, backup, 0o600)); err != nil {
		t.Fatal(err)
	}
	desktop.start()
	eventually(t, "the laptop is forgotten again", func() string {
		if !desktop.forgot(laptop) {
			return desktop.knows()
		}
		return ""
	})
}

func TestForgetInOneFolderNeitherSpreadsNorWarns(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	desktop, laptop := newComputer(t, "desktop"), newComputer(t, "laptop")
	docs, bank, laptopDocs, laptopBank := desktop.folder("docs"), desktop.folder("bank"), laptop.folder("docs"), laptop.folder("bank")
	server := newMachine(t, "server", nil)
	laptopDocs.joins(docs)
	laptopBank.joins(bank)
	desktop.links(laptopDocs)
	desktop.links(laptopBank)
	server.joins(docs)
	if _, err := server.Forget(t.Context(), laptopDocs.nodeID()); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the desktop hears that only this folder is meant", func() string {
		heard := docs.forgot(laptopDocs)
		docs.followMachines(t.Context())
		st := control.Status{Peers: []control.Peer{{ID: laptopBank.nodeID()}}}
		bank.NameMachines(&st)
		if !heard || len(st.StillShared) > 0 || st.Peers[0].Machine != "laptop" {
			return fmt.Sprintf("got %+v, %+v", st.StillShared, st.Peers)
		}
		return ""
	})
	if bank.followMachines(t.Context()); bank.forgot(laptopBank) {
		t.Error("the forget has spread to another folder")
	}
}

// The server's port has changed, and it cannot dial. The address that the user sets is dialled, and never announced.
func TestMachinesAddressIsDialled(t *testing.T) {
	t.Parallel()
	desktop := newComputer(t, "desktop")
	docs, server := desktop.folder("docs"), newMachine(t, "server", nil)
	docs.joins(server)
	desktop.links(server)
	server.end()
	server.write("new", "text")
	server.start()
	desktop.change(server, func(m *machine.Machine) { m.Address = server.address() })
	docs.wake()
	eventually(t, "the file arrives", func() string {
		if _, err := os.Stat(filepath.Join(docs.dir, "new")); err != nil {
			return err.Error()
		}
		return ""
	})
	if strings.Contains(string(docs.replica.Members().Encode()), server.address()) {
		t.Error("the address is announced")
	}
}

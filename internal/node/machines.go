package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"slices"
	"sync"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/network/machine"
	"resonate/internal/network/members"
	"resonate/internal/network/relay"
	"resonate/internal/network/sshlogin"
	"resonate/merkle"
	"resonate/syncproto/sshconn"
)

// machines is the node's part in the user's list of machines. A folder runs without it if the store cannot be used.
type machines struct {
	store machine.Store
	key   *sshconn.Identity // nil if there is none
	place string            // the folder's path

	expelled map[string]time.Time // the removed nodes that the folder had recorded at the start
	noted    int                  // how many forgotten members it has recorded since; only maintain uses it
	refused  map[members.ID]bool  // the members that were suspended at its last round

	mu     sync.Mutex
	known  *machine.Known // with report in it
	report machine.Report
	failed bool // the last update has
	heard  bool // an update has suspended a machine, and the other folders have not been told
}

// openMachines loads the machine's key. After an upgrade, it first learns from all folders.
func (n *Node) openMachines() {
	m := &n.machines
	m.store = machine.Store{StateHome: n.o.Folder.StateHome, ConfigHome: n.o.ConfigHome}
	m.place = folder.PlaceOf(n.replica.State())
	var err error
	if m.key, err = m.store.Identity(); err != nil {
		n.o.Folder.Log.Warn("other machines cannot tell that this folder belongs to this one", "cause", err)
	}
	if m.expelled, err = folder.RemovedNodes(n.o.Folder.Dir, n.replica.Node().String()); err != nil {
		n.o.Folder.Log.Warn("cannot read the folder's record of removed machines", "cause", err)
	}
	if k, err := m.store.Load(); err == nil && len(k.Folders) == 0 && len(n.replica.Members().List()) > 1 {
		_, _, _ = m.store.Survey() // learnMachines reports what is wrong with the store
	}
	n.nameMembers()
}

// nameMembers labels the members by the list of machines, and returns that.
func (n *Node) nameMembers() *machine.Known {
	k, _ := n.machines.store.Load() // without it, the machines have the names that they give themselves
	k.NameMembers(n.replica.Members(), n.machines.store.Name())
	return k
}

// learnMachines adds this folder's members to the list of machines, and returns that.
func (n *Node) learnMachines() *machine.Known {
	m := &n.machines
	m.mu.Lock()
	defer m.mu.Unlock()
	defer n.nameMembers()
	loaded, _ := m.store.Load() // Update reports the error
	if n.carried {              // its state is on its disk, so it is none of this machine's folders
		return loaded
	}
	report := n.machineReport()
	if loaded == m.known && reflect.DeepEqual(report, m.report) {
		return m.known
	}
	known, err := m.store.Update(func(k *machine.Known) error {
		before := k.Suspensions()
		k.Learn(report)
		m.heard = m.heard || k.Suspensions() > before
		return nil
	})
	if m.known, m.report = known, report; err != nil && !m.failed {
		n.o.Folder.Log.Warn("cannot update the list of machines", "cause", err)
	}
	m.failed = err != nil
	return known
}

// learnAndPropagate is learnMachines that also has the other folders act on a removal that this one has heard of.
func (n *Node) learnAndPropagate(ctx context.Context) *machine.Known {
	m, known := &n.machines, n.learnMachines()
	m.mu.Lock()
	heard := m.heard
	m.heard = false
	m.mu.Unlock()
	if heard {
		RefreshFolders(ctx, m.store)
	}
	return known
}

// admitInviter runs merge, which adds the inviter and its members to the set. If the user had removed the inviter's
// machine, that ends before followMachines can see the set.
func (m *machines) admitInviter(set *members.Set, inviter members.ID, merge func() error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := merge(); err != nil {
		return err
	}
	claim, _ := set.Claim(inviter)
	_, _ = m.store.Update(func(k *machine.Known) error { // learnMachines reports what is wrong with the store
		k.Rejoin(inviter.String(), claim)
		return nil
	})
	return nil
}

// machineReport returns the members, with the addresses that only this folder has for them.
func (n *Node) machineReport() machine.Report {
	r := machine.NewReport(n.machines.place, n.replica.Members(), machine.KeyOf(n.machines.key))
	reached := map[string]string{}
	for _, p := range n.mesh.Load().Peers() {
		if p.Session != nil && slices.Contains(p.Addresses, p.Address) && isTCP(p.Address) {
			reached[shortID(p.ID).String()] = p.Address
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for i, m := range r.Members {
		id := m.ID.String()
		r.Members[i].Reached = reached[id]
		r.Members[i].Joined = slices.DeleteFunc(slices.Clone(n.reach.joined), func(addr string) bool { return n.reach.met[addr] != id })
	}
	return r
}

func isTCP(addr string) bool {
	_, _, err := net.SplitHostPort(addr)
	return err == nil && !IsLogin(addr) && !IsLocal(addr) && !relay.IsAddress(addr)
}

// removedAt returns when a node was removed, by the list of machines or by the folder's own record; or zero.
func (n *Node) removedAt(k *machine.Known, node string) time.Time {
	if k.IsRemoved(node) {
		return cmp.Or(k.Of(node).Removed, time.Now())
	}
	return n.machines.expelled[node]
}

// noteForgotten adds the forgotten members to the folder's record.
func (n *Node) noteForgotten() {
	own, nodes := n.replica.Node().String(), map[string]time.Time{}
	for _, m := range withGuests(n.replica.Members()) {
		if m.Forgotten && m.ID.String() != own && m.Ephemeral == 0 { // those would push the others out of the record
			nodes[m.ID.String()] = m.ForgottenAt
		}
	}
	if len(nodes) == n.machines.noted || n.carried {
		return
	}
	n.machines.noted = len(nodes)
	if err := folder.NoteRemovedNodes(n.o.Folder.Dir, own, nodes); err != nil {
		n.o.Folder.Log.Warn("cannot record the removed members in the folder", "cause", err)
	}
}

// removedMembers returns the members that belong to a removed machine.
func (n *Node) removedMembers(k *machine.Known) []members.Member {
	set := n.replica.Members()
	return slices.DeleteFunc(withGuests(set), func(m members.Member) bool {
		return m.Forgotten || m.ID == set.Key().ID() || n.removedAt(k, m.ID.String()).IsZero()
	})
}

// unstated returns the forgotten nodes whose machines were removed here, unless the set says so already.
func unstated(set *members.Set, k *machine.Known) []members.Member {
	return slices.DeleteFunc(withGuests(set), func(m members.Member) bool { return !set.LacksRemoval(m.ID) || !k.IsAnnounced(m.ID.String()) })
}

// stateRemovals signs for each of them that its whole machine was removed.
func stateRemovals(set *members.Set, k *machine.Known) {
	for _, m := range unstated(set, k) {
		_, _ = set.StateRemoval(m.ID, k.Of(m.ID.String()).Removed) // a full set must still take the forget
	}
}

// signForget forgets a node. A statement whether its machine was removed too travels with that.
func (n *Node) signForget(ctx context.Context, id members.ID, at time.Time) error {
	known, _ := n.machines.store.Load() // followMachines reports the error
	return n.sign(ctx, func(set *members.Set) (bool, error) {
		defer stateRemovals(set, known)
		changed, err := set.Forget(id, at)
		if changed && n.removedAt(known, id.String()).IsZero() {
			_, _ = set.StateOnlyHere(id, at) // a full set must still take the forget
		}
		return changed, err
	})
}

// runMesh connects to the peers, but first forgets the machines that were removed while this node was stopped. A peer
// could otherwise pass on the admissions that a thief has signed since, and the forget would confirm them.
func (n *Node) runMesh(ctx context.Context) error {
	known := n.learnMachines()
	for _, m := range slices.Concat(n.removedMembers(known), unstated(n.replica.Members(), known)) {
		at := n.removedAt(known, m.ID.String()) // what it has uploaded to a store since does not count
		err := n.signForget(ctx, m.ID, at)
		if n.logRemoval(ctx, m, err); err != nil && ctx.Err() == nil && !errors.Is(err, members.ErrForgotten) {
			return fmt.Errorf("forget %s, whose machine was removed: %w", m.Label, err)
		}
	}
	n.store.client.Ready()
	if sshlogin.FromContext(ctx) == nil { // a pass has logged in already
		pool := new(sshlogin.Pool)
		defer pool.Close()
		ctx = sshlogin.NewContext(ctx, pool)
	}
	return n.mesh.Load().Run(ctx)
}

// followMachines updates the list of machines, refuses suspended ones, and forgets the nodes of removed ones.
func (n *Node) followMachines(ctx context.Context) {
	known := n.learnAndPropagate(ctx)
	if n.machines.refuseSuspended(n.replica.Members(), n.mesh.Load(), n.o.Folder.Log) {
		n.resumed()
	}
	for _, m := range n.removedMembers(known) {
		n.logRemoval(ctx, m, n.forget(ctx, m.ID))
	}
	n.noteForgotten()
}

func (n *Node) logRemoval(ctx context.Context, m members.Member, err error) {
	if err == nil {
		n.o.Folder.Log.Info("forgot a node of a removed machine", "name", m.Label)
	} else if ctx.Err() == nil {
		n.o.Folder.Log.Warn("cannot forget a node of a removed machine", "name", m.Label, "cause", err)
	}
}

// signProfile states this node's name and addresses, with its machine's claim if there is a key.
func (n *Node) signProfile(set *members.Set, machineName string, addresses []string) (changed bool, err error) {
	name := members.FitName(n.replica.Name())
	if n.machines.key == nil {
		return set.Profile(name, addresses, n.o.Folder.Witness, time.Now())
	}
	return set.ClaimedProfile(n.machines.key.Private(), machineName, name, addresses, n.o.Folder.Witness, time.Now())
}

// NameMachines sets the fields of a status and its peers that are about machines.
func (n *Node) NameMachines(st *control.Status) {
	m, set := &n.machines, n.replica.Members()
	k := n.nameMembers()
	st.Machine, st.StillShared = m.store.Name(), m.store.StillShared(k, set.Key().ID().String())
	for _, peers := range [][]control.Peer{st.Peers, st.Guests} {
		for i, p := range peers {
			id, _ := merkle.ParseNodeID(p.ID)
			peers[i].Label = cmp.Or(set.Label(members.ID(id)), p.Label)
			claim, claimed := set.Claim(members.ID(id))
			if other := k.Of(p.ID); other != nil {
				peers[i].Machine, peers[i].MachineID = other.Label(), other.ID()
			} else if claimed { // this machine, or one that is about to be listed
				peers[i].Machine, peers[i].MachineID = claim.Name, claim.Machine.ID().String()
			}
			if err := m.suspension(p.ID); err != nil && p.State != "connected" {
				peers[i].State, peers[i].Error, peers[i].Suspended = string(sshconn.Refused), err.Error(), true
			}
		}
	}
}

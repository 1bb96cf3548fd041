package machine

import (
	"maps"
	"slices"
	"time"

	"resonate/internal/network/members"
)

// A Report is what one local folder knows about its members.
type Report struct {
	Node    string // the folder's
	Path    string
	Members []Member
}

// A Member is a member of a local folder, or a former one.
type Member struct {
	members.Member
	Claim   members.Claim // zero if it has none
	Hosts   bool          // as in Membership
	Joined  []string      // as in Membership; if it is empty, the stored ones are kept
	Reached string        // likewise

	Removals []members.Removal // of its machine, by others
	OnlyHere bool              // see members.Set.RemovedOnlyHere
}

// NewReport returns the report of the folder at path. It leaves out a store, and the nodes of this machine, whose key
// is own.
func NewReport(path string, set *members.Set, own members.Key) Report {
	self := set.Key().ID()
	r := Report{Node: self.String(), Path: path}
	if set.Forgotten(self) {
		return r // it shares nothing any more
	}
	for _, m := range slices.Concat(set.List(), set.Guests()) {
		if m.Disposable && m.Forgotten && len(set.Removals(m.ID)) == 0 { // each new container would stay in the list
			continue
		}
		if claim, ok := set.Claim(m.ID); m.ID != self && !m.Store && (!ok || claim.Machine != own) {
			m.Label = "" // it follows from what is learned
			r.Members = append(r.Members, Member{
				Member: m, Claim: claim, Hosts: set.IsGuest(self), Removals: set.Removals(m.ID), OnlyHere: set.RemovedOnlyHere(m.ID),
			})
		}
	}
	return r
}

// Learn replaces what is known from the folders of the reports, and from earlier nodes at their paths.
func (k *Known) Learn(reports ...Report) {
	listed := map[string]map[string]bool{} // by local node
	for _, r := range reports {
		maps.DeleteFunc(k.Folders, func(_, path string) bool { return path == r.Path })
		k.Folders[r.Node], listed[r.Node] = r.Path, map[string]bool{}
		for _, member := range r.Members {
			id := member.ID.String()
			listed[r.Node][id] = true
			n := k.add(id)
			key := keyText(member.Claim.Machine)
			switch {
			case member.Claim.Machine == members.Key{}:
			case !n.Claimed:
				k.claim(n, member, r.Node)
			case !k.of[id].hasKey(key) && !member.Forgotten:
				k.reclaim(n, key, member.Claim.Name)
			}
			if in := n.In[r.Node]; in != nil && member.Forgotten {
				k.of[id].inherit(in)
			}
			n.note(r.Node, member, k.of[id].hasKey(key))
		}
	}
	k.drop(func(at folderNode) bool {
		return k.Folders[at.via] == "" || listed[at.via] != nil && !listed[at.via][at.node.ID]
	})
	k.followNames()
	for _, r := range reports {
		k.hear(r)
	}
}

// add returns a node. An unknown one becomes a machine of its own.
func (k *Known) add(id string) *Node {
	if k.of[id] == nil {
		k.of[id] = &Machine{Nodes: []*Node{{ID: id}}}
		k.Machines = append(k.Machines, k.of[id])
	}
	return k.of[id].node(id)
}

// note stores a node's membership in the folder of the local node via. own says whether its profile has the claim of
// the machine that it is linked to.
func (n *Node) note(via string, member Member, own bool) {
	if n.In == nil {
		n.In = map[string]*Membership{}
	}
	if n.In[via] == nil {
		n.In[via] = &Membership{}
	}
	in := n.In[via]
	if in.Name, in.Witness, in.Guest = member.Name, member.Witness, member.Guest; member.Forgotten || in.Forgotten {
		left := member.ForgottenBy == member.ID
		*in = Membership{Name: in.Name, Forgotten: true, Left: in.Left || left, Intended: in.Intended || member.OnlyHere || left}
		return
	}
	in.Hosts = member.Hosts
	if !member.AdmittedBy.IsZero() {
		in.AdmittedBy = member.AdmittedBy.String()
	}
	if own {
		if !slices.Equal(in.Announced, member.Addresses) {
			in.Reached = "" // it has moved
		}
		in.Claims, in.Announced, in.Time = member.Claim.Name, member.Addresses, member.Claim.Time.UTC()
	}
	if len(member.Joined) > 0 {
		in.Joined = member.Joined
	}
	if member.Reached != "" {
		in.Reached = member.Reached
	}
}

// claim links a node to the machine of its first valid claim.
//
// The nodes that its offers have paired follow it. The reverse would be unsafe: a peer can pass on the code of another
// machine's folder as its own offer, and would then be linked to that machine.
func (k *Known) claim(n *Node, member Member, via string) {
	key, from := keyText(member.Claim.Machine), k.of[n.ID]
	leads := from.Key == "" && from.Nodes[0] == n
	n.Claimed = true
	to := k.byKey(key)
	if to == nil && leads && from.Removed.IsZero() { // a removal without a key has covered only its own nodes
		from.Key = key
		return
	}
	if to == nil {
		to = &Machine{Key: key}
		k.Machines = append(k.Machines, to)
	}
	if !to.Removed.IsZero() && k.pairedSince(to, member.Member, to.Removed) {
		k.restore(to, member.AdmittedBy.String() == via)
	}
	k.inheritSuspension(n, to, member.Member)
	if leads {
		k.move(to, from.Nodes...)
	} else {
		k.move(to, n)
	}
}

// restore ends the removal of a machine that has been paired again. Its earlier nodes stay removed. Unless that was
// done here, the user is notified that it still has a folder.
func (k *Known) restore(m *Machine, here bool) {
	m.Name, m.Removed = k.freeName(m.Name, m), time.Time{}
	if here {
		k.Keep(m)
	}
}

// move links nodes to another machine.
func (k *Known) move(to *Machine, nodes ...*Node) {
	for _, n := range slices.Clone(nodes) {
		n.Removed = n.Removed || !to.Removed.IsZero()
		if from := k.of[n.ID]; from != to {
			from.Nodes = slices.DeleteFunc(from.Nodes, func(other *Node) bool { return other == n })
			to.Nodes, k.of[n.ID] = append(to.Nodes, n), to
		}
	}
	k.dropEmpty()
}

// Link links a node that an offer has paired to the machine of the peer that made or received the offer, until the node
// has a claim.
func (s Store) Link(node, peer string) error {
	_, err := s.Update(func(k *Known) error {
		k.link(node, peer)
		return nil
	})
	return err
}

func (k *Known) link(node, peer string) {
	if m := k.of[node]; m == nil || m.Key == "" && len(m.Nodes) == 1 {
		k.add(peer)
		k.move(k.of[peer], k.add(node))
	}
}

// drop removes memberships, and the nodes that thereby lose their last one.
func (k *Known) drop(gone func(folderNode) bool) {
	for _, m := range k.Machines {
		for at, in := range m.current() {
			if gone(at) {
				m.inherit(in)
			}
		}
		m.Nodes = slices.DeleteFunc(m.Nodes, func(n *Node) bool {
			had := len(n.In)
			maps.DeleteFunc(n.In, func(via string, _ *Membership) bool { return gone(folderNode{via, n}) })
			if had == 0 || len(n.In) > 0 {
				return false
			}
			delete(k.of, n.ID)
			return true
		})
	}
	k.dropEmpty()
}

// dropEmpty removes the machines without nodes, except the keys of removed ones.
func (k *Known) dropEmpty() {
	k.Machines = slices.DeleteFunc(k.Machines, func(m *Machine) bool {
		return len(m.Nodes) == 0 && (m.Key == "" || m.Removed.IsZero())
	})
}

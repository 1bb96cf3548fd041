package machine

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/network/members"
)

// A Removal describes what removing a machine does.
type Removal struct {
	ID        string          `json:"id"`
	Name      string          `json:"name"`
	Folders   []RemovedFrom   `json:"folders"`
	Offers    []control.Offer `json:"offers"`    // to and from it, which are cancelled
	Uncovered []string        `json:"uncovered"` // the access that it may keep, and the remedy

	Advice string `json:"-"` // see Known.RenameAdvice
}

// RemovedFrom is a folder that a machine is removed from.
type RemovedFrom struct {
	Share
	Done  bool   `json:"done"`            // otherwise the folder forgets the node before it next connects
	Locks string `json:"locks,omitempty"` // why locks are unavailable afterwards
	Error string `json:"error,omitempty"` // why its daemon has not forgotten the node

	// Unreached has the other machines of the folder that have not confirmed the removal.
	Unreached []string `json:"unreached,omitempty"`

	Others   []string `json:"others,omitempty"`    // the other machines of the folder, which stop syncing it with the machine too
	ReadOnly bool     `json:"read_only,omitempty"` // this machine is a guest, so the removal acts only here

	LastCopies *control.LastCopies `json:"last_copies,omitempty"` // nil: others store all that the node has
}

// Remove records that each local folder has to forget the machine's nodes, also those that become known later. The
// machine's name is free again.
func (k *Known) Remove(m *Machine, now time.Time) {
	m.Removed, m.Announced, m.Address, m.Inherited = now.UTC(), true, "", nil
	for _, n := range k.WithAllNodes(m).Nodes {
		n.Removed = true
	}
}

// IsAnnounced reports whether the members are to be told that a node's whole machine was removed.
func (k *Known) IsAnnounced(node string) bool {
	return k.IsRemoved(node) && k.of[node].Announced && !k.of[node].Removed.IsZero()
}

// FormerShares returns a node of the machine for each local folder that has forgotten all of them. The members there
// have to hear of its removal too.
func (k *Known) FormerShares(m *Machine) (shares []Share) {
	seen := map[string]bool{}
	for at := range m.current() {
		seen[at.via] = true
	}
	for at := range m.memberships() {
		if !seen[at.via] {
			seen[at.via], shares = true, append(shares, Share{Folder: k.Folders[at.via], Via: at.via, Node: at.node.ID})
		}
	}
	return shares
}

// Rejoin ends the removal of a node whose folder the user has joined with its code, and of the machine that it claims.
// A guest's removal reaches no member, so that node goes on. The machine's other nodes stay removed.
func (k *Known) Rejoin(node string, claim members.Claim) {
	m := k.of[node]
	if m != nil {
		m.node(node).Removed, m.node(node).Suspended = false, nil
	}
	if m = cmp.Or(m, k.byKey(keyText(claim.Machine))); m != nil && !m.Removed.IsZero() {
		k.restore(m, true)
	}
}

// AdmittedBy reports whether one machine is in a folder because another has admitted it.
func (k *Known) AdmittedBy(m, admitter *Machine) bool {
	for _, in := range m.current() {
		if k.of[in.AdmittedBy] == admitter {
			return true
		}
	}
	return false
}

// Keep records that the machine is meant to keep its folders, although it was forgotten in others. That ends its
// suspension.
func (k *Known) Keep(m *Machine) {
	for _, n := range k.WithAllNodes(m).Nodes {
		n.Suspended = nil
	}
	for at, in := range m.memberships() {
		in.Intended = in.Forgotten || at.node.Removed
	}
}

// StillShared returns the machines that were forgotten in a folder, but still have others, or are suspended there. A
// forget never spreads by itself, because any member of one folder can sign it. If via is not "", only the machines
// count that its folder has, or has had.
func (s Store) StillShared(k *Known, via string) (list []control.StillShared) {
	for _, m := range k.Machines {
		if via != "" && !slices.ContainsFunc(m.Nodes, func(n *Node) bool { return n.In[via] != nil }) {
			continue
		}
		suspended := m.isSuspended()
		if !suspended && !m.lostFolder() {
			continue
		}
		still := control.StillShared{Machine: m.Label(), MachineID: m.ID(), Operand: m.word()}
		for _, share := range k.Shares(m) {
			_, err := os.Stat(filepath.Join(filepath.Dir(s.Dir()), share.Via)) // the user may have given the folder up
			if err != nil || k.IsRemoved(share.Node) || share.Suspended != suspended {
				continue
			}
			still.Folders = slices.Compact(append(still.Folders, share.Folder))
			if why := k.Suspended(share.Node); why != nil {
				still.Suspended, still.RemovedBy, still.RemovedAt = true, why.By, why.At
			}
		}
		if len(still.Folders) > 0 {
			list = append(list, still)
		}
	}
	return list
}

// lostFolder reports whether the machine was forgotten in a folder where it has no other node, and the user has not
// seen to that.
func (m *Machine) lostFolder() bool {
	for _, n := range m.Nodes {
		for via, in := range n.In {
			stays := func(other *Node) bool { return other.In[via] != nil && !other.In[via].Forgotten && !n.Removed }
			if in.Forgotten && !in.Intended && !slices.ContainsFunc(m.Nodes, stays) {
				return true
			}
		}
	}
	return false
}

package machine

import (
	"slices"
	"strings"
	"time"
)

// A Summary describes another machine for users.
type Summary struct {
	ID        string   `json:"id"`
	Name      string   `json:"name"`
	Claimed   bool     `json:"claimed"`           // false: it runs an earlier release, or is a disk
	Address   string   `json:"address,omitempty"` // set by the user
	Addresses []string `json:"addresses"`
	Folders   []Share  `json:"folders"`
	Connected int      `json:"connected"` // how many of the Folders are

	Guest       bool     `json:"guest,omitempty"`        // see Machine.IsGuest
	RemovedFrom []string `json:"removed_from,omitempty"` // the local folders that it has lost, except by leaving

	LastSeen time.Time `json:"last_seen,omitzero"` // if none is connected, and a running folder knows it

	Actions Actions `json:"actions,omitzero"` // only in a list of machines

	Advice string `json:"-"` // what to do if it is suspended, or seems replaced
}

// Actions are what a user of this machine may do with another one, besides giving it a name and an address.
type Actions struct {
	Offer  bool `json:"offer,omitempty"`  // a folder can carry an offer to it
	Remove bool `json:"remove,omitempty"` // a removal would end its membership in some folder
}

// The states of a Share.
const (
	Connected    = "connected"
	NotConnected = "not connected"
	Stopped      = "stopped" // the local folder is
	Missing      = "missing" // likewise
)

// A Share is a node of another machine in a local folder.
type Share struct {
	Folder   string `json:"folder"` // its path here
	Via      string `json:"via"`    // its node here
	Node     string `json:"node"`
	NodeName string `json:"node_name"`
	Claimed  bool   `json:"claimed"`
	Witness  bool   `json:"witness,omitempty"`
	Guest    bool   `json:"guest,omitempty"` // it may only read the folder
	Hosts    bool   `json:"hosts,omitempty"` // this machine is the guest
	State    string `json:"state"`

	Suspended bool `json:"suspended,omitempty"` // the folder refuses it, because another machine has removed it
}

// Shares returns a machine's current memberships by folder, without their states.
func (k *Known) Shares(m *Machine) []Share {
	shares := []Share{}
	for at, in := range m.current() {
		shares = append(shares, Share{
			Folder: k.Folders[at.via], Via: at.via, Node: at.node.ID, NodeName: in.Name, Claimed: at.node.Claimed, Witness: in.Witness,
			Guest: in.Guest, Hosts: in.Hosts, Suspended: at.node.Suspended != nil,
		})
	}
	slices.SortStableFunc(shares, func(a, b Share) int { return strings.Compare(a.Folder, b.Folder) })
	return shares
}

// Summarize describes a machine. state returns that of a share.
func (k *Known) Summarize(m *Machine, state func(Share) string) Summary {
	s := Summary{ID: m.ID(), Name: m.Label(), Claimed: m.Key != "", Address: m.Address, Folders: k.Shares(m)}
	s.Addresses = append([]string{}, m.Addresses()...)
	s.Guest, s.RemovedFrom = m.IsGuest(), k.removedFrom(m)
	for i, share := range s.Folders {
		if s.Folders[i].State = state(share); s.Folders[i].State == Connected {
			s.Connected++
		}
	}
	if m.isSuspended() {
		s.Advice = "it is refused, because another machine has removed it; " + remedyFor(m)
	} else if s.Connected == 0 {
		s.Advice = k.replacedAdvice(m)
	}
	return s
}

// IsGuest reports whether the machine is a guest in some folder, and a full member of none. Folders in which this
// machine is the guest do not count: being a member there says nothing of this user's trust.
func (m *Machine) IsGuest() (guest bool) {
	for at, in := range m.current() {
		if !in.Guest && !in.Hosts && !at.node.Removed {
			return false
		}
		guest = guest || in.Guest
	}
	return guest
}

// removedFrom returns the paths of the folders in which a member has forgotten the machine, and which it does not have.
func (k *Known) removedFrom(m *Machine) (paths []string) {
	for at, in := range m.memberships() {
		if in.Forgotten && !in.Left {
			paths = append(paths, k.Folders[at.via])
		}
	}
	for at := range m.current() {
		paths = slices.DeleteFunc(paths, func(path string) bool { return path == k.Folders[at.via] })
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// Carriers returns the shares that can carry an offer to the machine, connected ones first. If one has a claim, all
// have. A member takes no offer from its guest.
func (s Summary) Carriers() []Share {
	can := slices.DeleteFunc(slices.Clone(s.Folders), func(f Share) bool {
		return f.Witness || f.Hosts || f.State == Stopped || f.State == Missing
	})
	if slices.ContainsFunc(can, func(f Share) bool { return f.Claimed }) {
		can = slices.DeleteFunc(can, func(f Share) bool { return !f.Claimed })
	}
	slices.SortStableFunc(can, func(a, b Share) int { return strings.Compare(a.State, b.State) }) // Connected sorts first
	return can
}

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

	LastSeen time.Time `json:"last_seen,omitzero"` // if none is connected, and a running folder knows it

	Advice string `json:"-"` // see Known.replacedAdvice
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
	State    string `json:"state"`
}

// Shares returns a machine's current memberships by folder, without their states.
func (k *Known) Shares(m *Machine) []Share {
	shares := []Share{}
	for at, in := range m.current() {
		shares = append(shares, Share{
			Folder: k.Folders[at.via], Via: at.via, Node: at.node.ID, NodeName: in.Name, Claimed: at.node.Claimed, Witness: in.Witness,
			Guest: in.Guest,
		})
	}
	slices.SortStableFunc(shares, func(a, b Share) int { return strings.Compare(a.Folder, b.Folder) })
	return shares
}

// Summarize describes a machine. state returns that of a share.
func (k *Known) Summarize(m *Machine, state func(Share) string) Summary {
	s := Summary{ID: m.ID(), Name: m.Label(), Claimed: m.Key != "", Address: m.Address, Folders: k.Shares(m)}
	s.Addresses = append([]string{}, m.Addresses()...)
	for i, share := range s.Folders {
		if s.Folders[i].State = state(share); s.Folders[i].State == Connected {
			s.Connected++
		}
	}
	if s.Connected == 0 {
		s.Advice = k.replacedAdvice(m)
	}
	return s
}

// Carriers returns the shares that can carry an offer to the machine, connected ones first. If one has a claim, all
// have.
func (s Summary) Carriers() []Share {
	can := slices.DeleteFunc(slices.Clone(s.Folders), func(f Share) bool { return f.Witness || f.State == Stopped || f.State == Missing })
	if slices.ContainsFunc(can, func(f Share) bool { return f.Claimed }) {
		can = slices.DeleteFunc(can, func(f Share) bool { return !f.Claimed })
	}
	slices.SortStableFunc(can, func(a, b Share) int { return strings.Compare(a.State, b.State) }) // Connected sorts first
	return can
}

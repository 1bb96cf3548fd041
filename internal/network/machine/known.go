package machine

import (
	"cmp"
	"encoding/hex"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"resonate/internal/network/members"
)

// Known is what the user's folders have learned about other machines. One that a Store has returned must not be
// changed. Nodes are named by their full IDs.
type Known struct {
	Folders  map[string]string `json:"folders"`  // the path of each local node's folder
	Machines []*Machine        `json:"machines"` // in the order in which they became known

	of  map[string]*Machine // by node
	own string              // during an update: this machine's name
}

// A Machine is another machine. One without a key is a node without a claim, with the nodes that its offers have
// paired.
type Machine struct {
	Key     string    `json:"key,omitempty"`     // in hex
	Name    string    `json:"name,omitempty"`    // unique among the machines that are not removed
	Claims  string    `json:"claims,omitempty"`  // the name that it last gave itself
	Renamed bool      `json:"renamed,omitempty"` // the user has chosen Name
	Address string    `json:"address,omitempty"` // HOST:PORT, set by the user
	Removed time.Time `json:"removed,omitzero"`
	Nodes   []*Node   `json:"nodes"`

	// Inherited has the addresses from its memberships that have ended, the newest first.
	Inherited []string `json:"inherited,omitempty"`

	LaterKeys []string `json:"later_keys,omitempty"` // that it has got with new machine IDs

	// Announced is set if the members are told that the removal is that of the whole machine.
	Announced bool `json:"announced,omitempty"`
	// Heard has the times of the removals by others that were acted on.
	Heard []time.Time `json:"heard,omitempty"`
}

// A Node is a node of another machine.
type Node struct {
	ID      string `json:"id"`
	Claimed bool   `json:"claimed,omitempty"` // a claim links it, for good; otherwise an offer does
	Removed bool   `json:"removed,omitempty"` // each local folder has to forget it
	// Suspended is set while each local folder refuses it: see suspend.go.
	Suspended *Suspension `json:"suspended,omitempty"`
	// AlsoOn has the keys of the machines that it has claimed later, or to which its folder was offered.
	AlsoOn []string `json:"also_on,omitempty"`
	// In has its membership in each local folder, by that folder's node.
	In map[string]*Membership `json:"in,omitempty"`
}

// A Membership is what one local folder knows about a node.
type Membership struct {
	Name       string `json:"name,omitempty"` // the node's
	Witness    bool   `json:"witness,omitempty"`
	Guest      bool   `json:"guest,omitempty"`
	Hosts      bool   `json:"hosts,omitempty"` // the local node is the guest
	Forgotten  bool   `json:"forgotten,omitempty"`
	Left       bool   `json:"left,omitempty"`     // it is forgotten by its own act
	Intended   bool   `json:"intended,omitempty"` // its machine is meant to keep its other folders
	AdmittedBy string `json:"admitted_by,omitempty"`

	// From its profile, if that has its machine's claim.
	Claims    string    `json:"claims,omitempty"` // the machine's name
	Announced []string  `json:"announced,omitempty"`
	Time      time.Time `json:"time,omitzero"`

	Joined  []string `json:"joined,omitempty"`  // the addresses at which the folder has joined it
	Reached string   `json:"reached,omitempty"` // the last address at which the folder has dialled it with success
}

// Of returns the machine of a node, or nil.
func (k *Known) Of(node string) *Machine { return k.of[node] }

// IsRemoved reports whether a node was removed with its machine.
func (k *Known) IsRemoved(node string) bool {
	m := k.of[node]
	return m != nil && m.node(node).Removed
}

func (m *Machine) node(id string) *Node {
	return m.Nodes[slices.IndexFunc(m.Nodes, func(n *Node) bool { return n.ID == id })]
}

func keyText(key members.Key) string { return hex.EncodeToString(key[:]) }

// ID identifies the machine. It has the form of a node's ID; without a key, it is that of the first node.
func (m *Machine) ID() string {
	if m.Key == "" {
		return m.Nodes[0].ID
	}
	key, _ := hex.DecodeString(m.Key) // parseKnown has checked it
	return members.Key(key).ID().String()
}

// shortID is how many characters of an ID are shown.
const shortID = 7

// Label returns the name to show. For a machine without one it is that of its first node. That always has a colon, so
// it never looks like the name of another machine.
func (m *Machine) Label() string {
	if m.Name != "" {
		return m.Name
	}
	name := ""
	for _, in := range m.memberships() {
		name = cmp.Or(name, in.Name)
	}
	if strings.Contains(name, ":") {
		return name
	}
	return cmp.Or(name, "node") + ":" + m.ID()[:shortID]
}

// A folderNode is a node in one local folder.
type folderNode struct {
	via  string // the local node
	node *Node
}

// memberships yields those of all the machine's nodes, in a fixed order.
func (m *Machine) memberships() iter.Seq2[folderNode, *Membership] {
	return func(yield func(folderNode, *Membership) bool) {
		for _, n := range m.Nodes {
			for _, via := range slices.Sorted(maps.Keys(n.In)) {
				if !yield(folderNode{via, n}, n.In[via]) {
					return
				}
			}
		}
	}
}

// current is memberships without the forgotten ones.
func (m *Machine) current() iter.Seq2[folderNode, *Membership] {
	return func(yield func(folderNode, *Membership) bool) {
		for at, in := range m.memberships() {
			if !in.Forgotten && !yield(at, in) {
				return
			}
		}
	}
}

// Package offers shares a further folder with a machine that is already paired, without a code that a user must copy.
//
// An offer is a stored invitation. Two folders take part on the offering machine: the offered folder's node makes the
// code and admits whoever presents it, and the node of a folder that is already shared, the carrier, sends the code to
// one of its peers. The other machine stores the offer, and uses the code only when its user accepts. The join
// then runs inside the session of the carriers, so it does not matter which side can dial.
//
// The daemons and commands of one user share a Store. Each daemon has an Agent, which does its node's part.
//
// offeredTo (agent.go) decides which nodes a peer reaches on the stream for accepting. Package node decides what a
// guest may offer.
package offers

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder/statefile"
	"resonate/internal/network/portmap"
	"resonate/pkg/fs/flock"
	"resonate/pkg/fs/pathwatch"
)

// Lifetime is how long an offer is valid.
const Lifetime = 30 * 24 * time.Hour

// The states of an offer.
const (
	Queued   = "queued"  // not delivered yet
	Pending  = "pending" // delivered, and not answered yet
	Declined = "declined"
	Accepted = "accepted"
)

// An Invitation is the part of an offer that is sent to the peer.
type Invitation struct {
	ID        string    `json:"id"`
	Folder    string    `json:"folder"` // the last element of its path
	Code      string    `json:"code"`   // "" until the folder's node has made it
	Addresses []string  `json:"addresses"`
	Until     time.Time `json:"until"`
	In        string    `json:"in,omitempty"`        // the end of its parent's path, if another offered folder has its name
	ReadOnly  bool      `json:"read_only,omitempty"` // it admits a guest
	Size
}

// An Offer is an Invitation that this user has made or received. Nodes are named by their IDs.
type Offer struct {
	Invitation
	State     string `json:"state"`
	Carrier   string `json:"carrier"` // this user's node that is connected to Peer
	Peer      string `json:"peer"`
	PeerName  string `json:"peer_name"`
	Node      string `json:"node,omitempty"`    // of the offered folder; "" in a received offer
	Path      string `json:"path,omitempty"`    // likewise
	Relay     string `json:"relay,omitempty"`   // the carrier's relay, which the offered folder uses if it has none
	Host      string `json:"host,omitempty"`    // where a received offer came from, if that is an IP address
	Machine   string `json:"machine,omitempty"` // the name of Peer's machine
	MachineID string `json:"machine_id,omitempty"`

	Members []string `json:"members,omitempty"` // of the offered folder, when the offer was made
}

// Received reports whether the offer was made by the peer.
func (o Offer) Received() bool { return o.Node == "" }

// Answered reports whether the offer was accepted or declined.
func (o Offer) Answered() bool { return o.State == Accepted || o.State == Declined }

// Describe returns the offer for users, without its code.
func (o Offer) Describe() control.Offer {
	var hint string
	if o.State == Queued {
		hint = "if that machine is in another network, this one needs a public address: " + portmap.Command
	}
	return control.Offer{
		ID: o.ID, Received: o.Received(), Folder: o.Folder, Path: o.Path, State: o.State, Until: o.Until,
		Files: max(o.Files, 0), Bytes: max(o.Bytes, 0), Hint: hint,
		In: o.In, Peer: o.PeerName, Machine: o.Machine, MachineID: o.MachineID, ReadOnly: o.ReadOnly,
	}
}

// Shown reports whether users see the offer. A received one that is answered is only kept until the peer knows.
func (o Offer) Shown() bool { return !o.Received() || !o.Answered() }

// A Store holds the offers of one user, in a file that several processes may use at once.
type Store struct {
	Dir string // has the state directories of the user's nodes
}

// has reports whether a node is one of this user's.
func (s Store) has(node string) bool {
	return !pathwatch.Missing(filepath.Join(s.Dir, node))
}

// Load returns the offers, except those that have expired or whose folders were removed.
func (s Store) Load() ([]Offer, error) {
	var all []Offer
	if err := statefile.Offers.LoadJSON(s.Dir, &all); err != nil {
		return nil, err
	}
	for i := range all {
		all[i].Node = strings.TrimSuffix(all[i].Node, readOnlyMark)
	}
	return slices.DeleteFunc(all, func(o Offer) bool {
		return time.Now().After(o.Until) || !s.has(o.Carrier) || !o.Received() && !s.has(o.Node)
	}), nil
}

// Update replaces the offers with the result of change, atomically. It writes nothing if they are the same.
func (s Store) Update(change func([]Offer) []Offer) error {
	lock, err := flock.Dir(s.Dir)
	if err != nil {
		return fmt.Errorf("lock the offers: %w", err)
	}
	defer lock.Close()
	all, err := s.Load()
	if err != nil {
		return err
	}
	before := encode(all)
	switch after := encode(change(all)); {
	case bytes.Equal(before, after):
		return nil
	case after != nil:
		return statefile.Offers.Write(s.Dir, after)
	}
	return statefile.Offers.Revoke(s.Dir)
}

// Edit calls edit for each offer, and removes those for which it returns false.
func (s Store) Edit(edit func(*Offer) (keep bool)) error {
	return s.Update(func(all []Offer) []Offer { return edited(all, edit) })
}

func edited(all []Offer, edit func(*Offer) (keep bool)) (kept []Offer) {
	for _, o := range all {
		if edit(&o) {
			kept = append(kept, o)
		}
	}
	return kept
}

// readOnlyMark follows the Node of a read-only offer in the file. All of a user's daemons share the file, and it has no
// format number. Without the mark, one that knows no guests could rewrite the offer as that of a full member.
const readOnlyMark = "/read-only"

func encode(all []Offer) []byte {
	if len(all) == 0 {
		return nil
	}
	all = slices.Clone(all)
	for i, o := range all {
		if o.ReadOnly && !o.Received() {
			all[i].Node += readOnlyMark
		}
	}
	data, _ := json.MarshalIndent(all, "", "\t") // the times have been decoded from JSON, or are near
	return data
}

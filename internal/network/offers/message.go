package offers

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"resonate/internal/network/members"
)

// MaxOpen is how many unanswered offers one node may have made to another.
const MaxOpen = 200

const (
	maxMessage    = 256 << 10
	maxAddresses  = 12
	maxAddress    = 400
	maxFolderName = 255

	// declinedTime is how long the offering side shows that an offer was declined.
	declinedTime = 24 * time.Hour
)

var validID = regexp.MustCompile(`^[a-z0-9]{4,32}$`)

// A message is the whole state of the offers between two nodes, as its sender knows it. Each message replaces the
// previous one, so a lost or repeated message does no harm, and a missing offer is one that was withdrawn.
type message struct {
	Offers  []Invitation      `json:"offers,omitempty"`  // the sender's that are not answered
	Answers map[string]string `json:"answers,omitempty"` // to the receiver's, by ID: Accepted or Declined
}

// A pair is one of this user's nodes and one of its peers.
type pair struct{ carrier, peer string }

func (p pair) has(o Offer) bool { return o.Carrier == p.carrier && o.Peer == p.peer }

// message returns the message for the peer.
func (p pair) message(all []Offer) message {
	m := message{Answers: map[string]string{}}
	for _, o := range all {
		switch {
		case !p.has(o):
		case o.Received() && o.Answered():
			m.Answers[o.ID] = o.State
		case !o.Received() && !o.Answered() && o.Code != "":
			o.In = distinction(o, all)
			m.Offers = append(m.Offers, o.Invitation)
		}
	}
	return m
}

// distinction returns as much of the end of the parent's path as tells an offered folder from its namesakes.
func distinction(o Offer, all []Offer) string {
	parent := func(o Offer) string { return filepath.ToSlash(filepath.Dir(o.Path)) }
	dir, end := parent(o), ""
	alike := func(other Offer) bool {
		namesake := !other.Received() && other.MachineID == o.MachineID && other.Folder == o.Folder && other.Path != o.Path
		return namesake && strings.HasSuffix(parent(other), end)
	}
	for i := len(dir); i > 0 && slices.ContainsFunc(all, alike); end = dir[i:] {
		i = max(0, strings.LastIndexByte(dir[:i], '/'))
	}
	return strings.TrimPrefix(end[:min(len(end), maxFolderName)], "/")
}

// apply returns the offers after a message from the peer, and those among them that are new. from has the fields that
// received offers get.
func (p pair) apply(all []Offer, m message, from Offer, now time.Time) (next, added []Offer) {
	states := map[string]string{} // of the offers received earlier
	for _, o := range all {
		switch answer := m.Answers[o.ID]; {
		case !p.has(o):
		case o.Received():
			states[o.ID] = o.State
			continue
		case answer == Accepted:
			continue
		case answer == Declined && o.State != Declined:
			o.State, o.Code, o.Until = Declined, "", now.Add(declinedTime)
		}
		next = append(next, o)
	}
	for _, i := range m.Offers {
		o := from
		o.Invitation, o.Carrier, o.Peer, o.State = i, p.carrier, p.peer, states[i.ID]
		if o.State == "" {
			o.State = Pending
			added = append(added, o)
		}
		next = append(next, o)
	}
	return next, added
}

// readMessage reads and validates the one message of a stream.
func readMessage(r io.Reader) (m message, err error) {
	if err := json.NewDecoder(io.LimitReader(r, maxMessage)).Decode(&struct {
		Offers  *bounded           `json:"offers"`
		Answers *map[string]string `json:"answers"`
	}{(*bounded)(&m.Offers), &m.Answers}); err != nil {
		return message{}, fmt.Errorf("read offers: %w", err)
	}
	for at, i := range m.Offers {
		if slices.ContainsFunc(m.Offers[:at], func(earlier Invitation) bool { return earlier.ID == i.ID }) {
			return message{}, errors.New("read offers: two have the same ID")
		}
		if err := i.check(); err != nil {
			return message{}, fmt.Errorf("read offers: %w", err)
		}
	}
	return m, nil
}

// bounded is a list of invitations whose decoding stops after MaxOpen of them.
type bounded []Invitation

func (b *bounded) UnmarshalJSON(data []byte) error {
	var first [MaxOpen]*Invitation // encoding/json discards what does not fit an array
	err := json.Unmarshal(data, &first)
	*b = nil
	for _, i := range first {
		if i != nil {
			*b = append(*b, *i)
		}
	}
	return err
}

func (i Invitation) check() error {
	_, err := members.ParseCode(i.Code)
	_, badTime := i.Until.MarshalJSON()
	switch {
	case !validID.MatchString(i.ID):
		return errors.New("invalid ID")
	case i.Folder == "" || len(i.Folder) > 3*maxFolderName || strings.ContainsAny(i.Folder, "/\x00"): // invalid UTF-8 triples
		return errors.New("invalid folder name")
	case len(i.In) > 3*maxFolderName:
		return errors.New("the path of a folder is too long")
	case len(i.Addresses) > maxAddresses || slices.ContainsFunc(i.Addresses, func(a string) bool { return len(a) > maxAddress }):
		return errors.New("too many addresses, or one that is too long")
	}
	return errors.Join(err, badTime)
}

package auditlog

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/folder/audit"
	"resonate/internal/folder/statefile"
	"resonate/internal/network/machine"
	"resonate/internal/network/members"
	"resonate/merkle"
	"resonate/syncproto/sshconn"
)

// Read calls each with the audit records in a node's state directory that are about path and not older than since. It
// verifies their chain, notes a break in the verdict, and goes on.
func Read(state, path string, since time.Time, each func(control.Audited) error) (audit.Verdict, error) {
	self, err := merkle.ParseNodeID(filepath.Base(state))
	if err != nil {
		return audit.Verdict{}, fmt.Errorf("%s is not a node's state directory: %w", state, err)
	}
	names := namesIn(state)
	v, err := audit.Read(Dir(state), func(it audit.Item) error {
		if it.Time.Before(since) || !it.Covers(path) {
			return nil
		}
		return each(control.Audited{Event: eventOf(it.Record, self, names), Number: it.Number, Chain: it.Hash.String(), Broken: it.Broken})
	})
	if errors.Is(err, fs.ErrNotExist) {
		return v, fmt.Errorf("%s has no audit log yet: it is created when the daemon starts: %w", state, control.ErrNotFound)
	}
	return v, err
}

// ReadBackward is Read with the newest record first. It reads no others, and verifies none. each may return fs.SkipAll.
func ReadBackward(state, path string, since time.Time, each func(control.Audited) error) error {
	self, err := merkle.ParseNodeID(filepath.Base(state))
	if err != nil {
		return fmt.Errorf("%s is not a node's state directory: %w", state, err)
	}
	search, err := audit.NewSearch(Dir(state))
	if err != nil {
		return err
	}
	q, names := audit.Query{Below: []string{path}}, namesIn(state)
	for above := path; above != ""; above, _ = merkle.SplitPath(above) {
		q.Paths = append(q.Paths, above)
	}
	return search.ReadBackward(q, func(it audit.Item) error {
		switch {
		case it.Time.Before(since):
			return fs.SkipAll
		case !it.Covers(path):
			return nil
		}
		return each(control.Audited{Event: eventOf(it.Record, self, names), Number: it.Number, Chain: it.Hash.String()})
	})
}

// namesIn returns a function that gives members' names from the state directory. If it cannot read them, all names are
// empty.
func namesIn(state string) func(merkle.NodeID) string {
	none := func(merkle.NodeID) string { return "" }
	key := statefile.Key.Path(state)
	if _, err := os.Stat(key); err != nil {
		return none
	}
	id, err := sshconn.LoadOrCreateIdentity(key)
	if err != nil {
		return none
	}
	file := members.File{Path: folder.MembersPath(state)}
	set, err := file.Load(id.Private())
	if err != nil {
		return none
	}
	known, _ := machine.Store{StateHome: filepath.Dir(filepath.Dir(state))}.Load() // else the machines name themselves
	known.NameMembers(set, "")
	return func(n merkle.NodeID) string { return set.Label(members.ID(n)) }
}

// eventOf converts a record to an event. self is the node whose audit it is.
func eventOf(rec audit.Record, self merkle.NodeID, name func(merkle.NodeID) string) control.Event {
	node := func(n merkle.NodeID) *control.NodeName { return &control.NodeName{ID: n.String(), Name: name(n)} }
	e := control.Event{
		Time: rec.Time, Kind: rec.Kind.String(), Path: rec.Path, Hash: rec.Content.String(), Count: rec.Count,
		Stamp: uint64(rec.Stamp), Claim: rec.Claim.String(), Name: rec.Name, Cause: rec.Cause,
	}
	if rec.Kind == audit.Applied && rec.Cause == equalLabel {
		e.Equal, e.Cause = true, ""
	}
	if rec.What != 0 {
		e.What = rec.What.String()
	}
	if rec.Token != (merkle.Token{}) {
		e.Token = fmt.Sprintf("%d.%d", rec.Token.Generation, rec.Token.Index)
	}
	if !rec.Peer.IsZero() {
		e.Peer = node(rec.Peer)
	}
	if rec.Kind.Lock() || !rec.Author.IsZero() || rec.Stamp != 0 {
		e.Author = node(cmp.Or(rec.Author, rec.Peer, self))
	}
	switch {
	case rec.Kind == audit.Conflict:
		e.Copy = rec.Other
	case rec.Kind == audit.Device:
		e.Device, e.Name = rec.Name, ""
	case rec.Kind.Lock():
		e.Mode = lockMode(rec.Mode)
	default:
		e.From = rec.Other
	}
	return e
}

// lockMode names the mode of a lock.
func lockMode(m uint8) string {
	names := []string{"exclusive", "shared", "permits"}
	if int(m) >= len(names) {
		return fmt.Sprintf("mode %d", m)
	}
	return names[m]
}

package unitorder

import (
	"iter"
	"time"

	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// This file orders the local changes of repositories and databases before they are published. inbox.go describes the
// whole.
//
// A change in a repository first waits for a census: a list of the unpublished files, made once all earlier changes are
// known. It then waits for the files of lower ranks on that list. Later writes do not delay it.

// A State says how far the local change of a path has come.
type State uint8

// The states.
const (
	Settled State = iota // the path has no local change, or the change is held
	Reading
	Written // the file is hashed, and not published yet
	Deleted // the deletion is not published yet
)

// Changes are the local changes of a replica.
type Changes interface {
	// Find calls found on the loop when all changes that were made in repositories so far are known.
	Find(found func())
	// Writes yields the files that are being read, or are written and not published.
	Writes() iter.Seq[string]
	// State returns the state of a path.
	State(path string) State
	// Check scans a path if it differs from its record.
	Check(path string)
}

// maxWait is how long a change waits for another that is hashed and still not published. The other change may wait for
// a lock whose holder waits for this node, so the timeout prevents a deadlock.
const maxWait = 10 * time.Second

// An Outbox orders the local changes of all units. Programs write them in a safe order, but events, scans and reads do
// not keep it.
type Outbox struct {
	tree    *merkle.Tree
	changes Changes
	// next is the list of unpublished files that is to be made next. It is nil if no change waits for one.
	next    *unpublishedFiles
	finding bool
}

// NewOutbox returns an Outbox for the changes that are to enter tree.
func NewOutbox(tree *merkle.Tree, changes Changes) *Outbox {
	return &Outbox{tree: tree, changes: changes}
}

// An unpublishedFiles lists the files of all repositories that were unpublished at one moment, by repository and rank.
// Such a list is called a census.
type unpublishedFiles struct {
	writes map[group][]write // nil until the files have been listed
}

type group struct {
	unit appfiles.Unit
	rank appfiles.Rank
}

type write struct {
	path   string
	synced merkle.Hash // the hash of the version that the write replaces
}

// A Ticket is the state of one local change in the Outbox. Each new change starts with the zero value.
type Ticket struct {
	Awaited string // the path that it waits for, if that is known

	census *unpublishedFiles
	since  time.Time // the start of the timeout, which restarts while a file is being read
}

// waitFor notes that the change waits for a path, unless its time limit has passed. It reports whether it waits.
func (t *Ticket) waitFor(path string, s State, now time.Time) bool {
	if s == Reading || t.since.IsZero() {
		t.since = now
	}
	if now.Sub(t.since) < maxWait {
		t.Awaited = path
	}
	return t.Awaited != ""
}

// AwaitsWrites reports whether a change in the repository u waits for files of a lower rank. Deletions do not wait for
// each other: the guard against bursts passes them together.
func (o *Outbox) AwaitsWrites(t *Ticket, u appfiles.Unit, rank appfiles.Rank, now time.Time) bool {
	t.Awaited = ""
	if t.census == nil || t.census.writes == nil {
		return o.awaitCensus(t)
	}
	for lower := appfiles.WriteData; lower < min(rank, appfiles.DeletePointer); lower++ {
		path, state := o.firstUnpublished(t.census, group{u, lower})
		switch {
		case path == "":
		case state == Settled || state == Deleted: // git may have moved the data into a pack
			t.census = nil
			return o.awaitCensus(t)
		case t.waitFor(path, state, now):
			return true
		}
	}
	return false
}

// awaitCensus makes a change wait for the next listing of the repositories' unpublished files, unless it waits for one
// already. It returns true.
func (o *Outbox) awaitCensus(t *Ticket) bool {
	if t.census == nil {
		if o.next == nil {
			o.next = new(unpublishedFiles)
		}
		t.census = o.next
	}
	return true
}

// firstUnpublished returns a file that c lists for the repository and rank g, and that has not entered the tree yet,
// with its state. It returns "" if there is none.
func (o *Outbox) firstUnpublished(c *unpublishedFiles, g group) (string, State) {
	for ; len(c.writes[g]) > 0; c.writes[g] = c.writes[g][1:] {
		w := c.writes[g][0]
		e, state := o.tree.Get(w.path), o.changes.State(w.path)
		if published := e.Live() && (state == Settled || e.Hash() != w.synced); !published {
			return w.path, state
		}
	}
	return "", Settled
}

// ListUnpublished begins to list the unpublished files of all repositories, if a change waits to learn which of them
// must be published before it. Call it in each turn.
func (o *Outbox) ListUnpublished() {
	if o.next == nil || o.finding {
		return
	}
	c := o.next
	o.next, o.finding = nil, true
	o.changes.Find(func() {
		o.finding, c.writes = false, make(map[group][]write)
		for path := range o.changes.Writes() {
			if u, role := appfiles.InRepository(path); role != appfiles.Other {
				g := group{u, role.Rank(false)}
				c.writes[g] = append(c.writes[g], write{path, o.tree.Get(path).Hash()})
			}
		}
	})
}

// AwaitsDatabase reports whether a change of a database or journal has to wait for another file of the same database,
// because they are published together. along reports whether the change of a path is about to be published too.
func (o *Outbox) AwaitsDatabase(t *Ticket, u appfiles.Unit, along func(path string) bool, now time.Time) bool {
	t.Awaited = ""
	for _, path := range FilesOf(u) {
		if along(path) {
			continue
		}
		if o.changes.State(path) == Settled { // the event of an open file comes late
			o.changes.Check(path)
		}
		if state := o.changes.State(path); state != Settled {
			t.waitFor(path, state, now)
		}
	}
	return t.Awaited != ""
}

// Package copies finds out whether a node stores the synced version of a path.
//
// A tree also has the paths that its node ignores, cannot store or has not downloaded. So package delivery can only
// tell that a peer knows a version. Whether the file is on its disk, each node decides for itself by one rule, Lack.
// This file applies the rule to this node, and answers the peers' queries. ask.go asks the peers, and poll.go repeats
// that for a caller that waits. shortfall.go reports lasting differences unasked.
package copies

import (
	"fmt"
	"time"

	"resonate/folder"
	"resonate/merkle"
	"resonate/replica/internal/catalog"
	"resonate/replica/internal/loop"
	"resonate/replica/internal/session"
	"resonate/syncproto"
)

// A Host is what a Checker needs of its replica. The loop calls it.
type Host interface {
	// Shelved reports whether this disk cannot store a synced path.
	Shelved(path string) bool
	// Elsewhere reports whether a file is downloaded only when a program reads it, and is not here.
	Elsewhere(path string) bool
	// Replaced reports whether a held change has deleted a path, or given it another content than that of e.
	Replaced(path string, e *merkle.Entry) bool
	// Differences counts the paths that this disk cannot store in full, and those with held changes.
	Differences() (refused, held int)
	// Selective reports whether this node is lazy, has ignore patterns of its own, or keeps only some directories.
	Selective() bool
	// InUse returns the open files for which versions wait, sorted.
	InUse() []string
}

// A Checker belongs to a replica's loop, except where a method says otherwise.
type Checker struct {
	catalog  *catalog.Catalog
	loop     *loop.Loop
	sessions *session.Manager
	host     Host

	lastID  uint64
	pending map[uint64]question         // this node's, by ID
	silent  map[*session.Peer]time.Time // until when a peer that did not answer in time is not asked by Check

	shortfalls shortfalls

	notStored int       // the last result of NotStored
	recount   time.Time // when that expires
}

// New returns the Checker of a replica.
func New(cat *catalog.Catalog, l *loop.Loop, sessions *session.Manager, host Host) *Checker {
	return &Checker{
		catalog: cat, loop: l, sessions: sessions, host: host,
		pending: make(map[uint64]question), silent: make(map[*session.Peer]time.Time),
		shortfalls: shortfalls{sent: map[*session.Peer]syncproto.Shortfall{}, received: map[*session.Peer]syncproto.Shortfall{}},
	}
}

// Lack returns why this node does not store e, the synced version of a path. A deletion needs no storing.
func (c *Checker) Lack(path string, e *merkle.Entry) syncproto.Lack {
	if !e.Live() {
		return syncproto.LackNone
	}
	dir, _ := merkle.SplitPath(path)
	// What is not here, and whose directory is deleted, is live only because the node that deleted that ignored it.
	orphan := dir != "" && !c.catalog.Tree.Get(dir).Live() && c.catalog.CurrentDisk(dir).Kind != merkle.Dir && !c.host.Shelved(path)
	switch rec := c.catalog.Record(path); {
	case orphan || c.catalog.Ignores(path, e.IsDir()):
		return syncproto.LackIgnored
	case c.host.Shelved(path) && e.Kind == merkle.Symlink:
		return syncproto.LackLink
	case c.host.Shelved(path):
		return syncproto.LackName
	case c.host.Replaced(path, e), rec != nil && rec.Suspect:
		return syncproto.LackChanged
	case c.host.Elsewhere(path):
		return syncproto.LackNotDownloaded
	case rec == nil || rec.Kind != e.Kind || rec.Ignored || rec.Behind:
		return syncproto.LackMissing
	}
	return syncproto.LackNone
}

// explain says why a node does not count as a copy.
func explain(l syncproto.Lacking) string {
	switch l.Why {
	case syncproto.LackIgnored:
		return "it ignores " + l.Path
	case syncproto.LackName:
		return "its file system cannot store the name " + l.Path
	case syncproto.LackLink:
		return "its file system cannot store the symbolic link " + l.Path
	case syncproto.LackNotDownloaded:
		return "it runs with -lazy, and has not downloaded " + l.Path
	case syncproto.LackChanged:
		return l.Path + " was changed or deleted on its disk, and the change is not sent"
	}
	return l.Path + " is not on its disk"
}

// pageSize is how many paths are examined in one turn of the loop.
const pageSize = 4096

// examine answers a query about this node.
func (c *Checker) examine(q *syncproto.CopyQuery) *syncproto.CopyAnswer {
	a := &syncproto.CopyAnswer{ID: q.ID, Scanning: !c.catalog.Scanned()}
	covered := folder.Below()
	look := func(path string, e *merkle.Entry) {
		if covered(path) {
			return
		}
		why := c.Lack(path, e)
		if e.Live() && c.catalog.Unselected(path, e.IsDir()) { // nobody may count on a copy that is about to be removed
			why = syncproto.LackIgnored
		}
		if why != syncproto.LackNone {
			a.Lacking, covered = append(a.Lacking, syncproto.Lacking{Path: path, Why: why}), folder.Below(path)
		}
	}
	switch top := c.catalog.Tree.Get(q.Path); {
	case a.Scanning || q.Path == "" || q.After != "":
	case !top.Live() && (c.catalog.Unselected(q.Path, true) || c.catalog.Ignores(q.Path, true)): // it would not store one there
		a.Lacking = []syncproto.Lacking{{Path: q.Path, Why: syncproto.LackIgnored}}
	default:
		look(q.Path, top)
	}
	if a.Scanning || len(a.Lacking) > 0 {
		return a
	}
	n := 0
	for path, e := range c.catalog.Tree.List(merkle.Listing{Path: q.Path, After: q.After}) {
		look(path, e)
		if n++; n == pageSize || len(a.Lacking) == syncproto.MaxLacking {
			a.Next = path
			break
		}
	}
	return a
}

// Handle handles a peer's query, or its answer to one. An error is a protocol violation.
func (c *Checker) Handle(p *session.Peer, m syncproto.Message) error {
	switch m := m.(type) {
	case *syncproto.CopyQuery:
		if m.After != "" && !folder.Below(m.Path)(m.After) {
			return fmt.Errorf("query for %.200q continues outside it: %w", m.Path, merkle.ErrFormat)
		}
		c.sessions.Send(p, c.examine(m))
	case *syncproto.EntryQuery:
		a := &syncproto.CopyAnswer{ID: m.ID}
		for _, path := range m.Paths {
			a.Entries = append(a.Entries, c.describe(path))
		}
		c.sessions.SendRoot(p)
		c.sessions.Send(p, a)
	case *syncproto.CopyAnswer:
		c.answered(p, m)
	case *syncproto.Shortfall:
		c.shortfalls.received[p] = *m
	}
	return nil
}

func (c *Checker) describe(path string) (q syncproto.Queried) {
	if e := c.catalog.Tree.Get(path); e.Live() {
		q.Attributes = e.ContentHash()
	}
	return q
}

// NotStored counts the synced files that this node ignores, cannot store or has not downloaded. In a large folder
// counting takes a while, so the result may be a few seconds old. During long work it takes far longer, and is put off.
func (c *Checker) NotStored(working bool) int {
	if working && c.catalog.RecordCount() > pageSize {
		return c.notStored
	}
	const quick, share = 2 * time.Millisecond, 100 // a slower count takes at most 1/share of the time
	if begun := time.Now(); !begun.Before(c.recount) {
		c.notStored = c.catalog.FilesNotHeld()
		if took := time.Since(begun); took > quick && c.catalog.RecordCount() > pageSize {
			c.recount = begun.Add(share * took)
		}
	}
	return c.notStored
}

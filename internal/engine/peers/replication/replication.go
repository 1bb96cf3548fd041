// Package replication tracks which nodes store the synced version of a path. A writer waits for that before fsync
// returns, and a node needs it before it frees its own copy.
//
// A tree also has the paths that its node ignores, has not selected, cannot store or has not downloaded. So there are
// three degrees of evidence:
//
//   - A peer knows a version if its tree has it. Acknowledgements and roots show that (known.go).
//   - It stores the version if it says so. Each node decides that for itself by one rule, Lack. Writers wait for this
//     (stored.go, answer.go), and so do commands (ask.go, poll.go, lastcopy.go).
//   - It has proved that if it has also sent some bytes of the file. A node needs this proof from a keeper, a peer that
//     is neither lazy nor a witness, before it removes its own copy (confirm.go).
//
// Each node also sends its peers a shortfall, a report of what it does not store or cannot apply (divergence.go).
// withheld.go finds out who serves a file, and who refuses to.
package replication

import (
	"fmt"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/engine/state/pathview"
	"resonate/internal/folder"
	"resonate/locking/lockservice"
	"resonate/merkle"
	"resonate/syncproto"
)

// A Host is what a Tracker needs of its replica. The loop calls it.
type Host interface {
	pathview.Source
	// Replaced reports whether an unsent change has deleted a path, or given it another content than that of e.
	Replaced(path string, e *merkle.Entry) bool
	// MayHaveMissed reports whether a version of a path may be acknowledged and not in the tree: it is a part of a
	// move that waits to be applied, or was dropped because the path has been renamed.
	MayHaveMissed(path string) bool
	// LeavesOut reports whether this node ignores a path, or has not selected it.
	LeavesOut(path string, isDir bool) bool
	// CannotApply reports whether peers' versions of a path wait for a user: behind a held change, an open file, or
	// another problem that the status shows.
	CannotApply(path string) bool
	// Selective reports whether this node is lazy, has ignore patterns of its own, keeps only some directories, or
	// lacks files that the peers withhold because they ignore them.
	Selective() bool
	// NearlyFull reports whether the contents that peers send unasked may not fit on the disk.
	NearlyFull() bool
	// InUse returns the open files for which versions wait, sorted.
	InUse() []string
	// WasOnlyRead reports whether the versions that wait for an open database only come from a reader's checkpoint.
	WasOnlyRead(path string) bool
	// Verifying reports whether files are being read again, because a crash or a failed write may have damaged them.
	Verifying() bool
	// Joining reports whether this node is joining, and may not announce all that a peer asks for.
	Joining() bool
	// Download makes a lazy node download a file.
	Download(path string)
}

// A Tracker asks the peers of one replica about their copies, and answers them. It belongs to the replica's loop,
// except where a method says otherwise.
type Tracker struct {
	Locks *lockservice.Service // knows the voters; the methods about a majority need it

	self     merkle.NodeID
	tree     *merkle.Tree
	peers    map[merkle.NodeID]*session.Peer
	catalog  *catalog.Catalog
	loop     *loop.Loop
	sessions *session.Manager
	host     Host

	waits ownWaits

	lastID  uint64
	pending map[uint64]question         // this node's, by ID
	silent  map[*session.Peer]time.Time // until when a peer that did not answer in time is not asked by Check

	// receipts has each peer's answers about whether it stores the files that local programs wait for.
	receipts map[*session.Peer]*receipts
	dropped  time.Time // when old receipts were last dropped

	responderState
	wantedFiles
	shortfalls shortfalls
	delivery   delivery

	notStored int       // the last result of NotStored
	recount   time.Time // when notStored has to be counted again
}

// New returns the Tracker of a replica.
func New(self merkle.NodeID, cat *catalog.Catalog, l *loop.Loop, sessions *session.Manager, host Host) *Tracker {
	return &Tracker{
		self: self, tree: &cat.Tree, peers: sessions.Peers(), catalog: cat, loop: l, sessions: sessions, host: host,
		pending: make(map[uint64]question), silent: make(map[*session.Peer]time.Time),
		receipts:   make(map[*session.Peer]*receipts),
		wanted:     make(map[*session.Peer]map[string]bool),
		replaced:   make(map[string]bool),
		attempts:   make(map[string]attempt),
		shortfalls: shortfalls{sent: map[*session.Peer]syncproto.Shortfall{}, received: map[*session.Peer]syncproto.Shortfall{}},
	}
}

// Lack returns why this node does not store e, the synced version of a path. A deletion needs no storing.
func (t *Tracker) Lack(path string, e *merkle.Entry) syncproto.MissingReason {
	switch presence := t.catalog.Presence(path); {
	case presence == catalog.NoVersion:
		return syncproto.LackNone
	case presence == catalog.Unselected:
		return syncproto.LackUnselected
	case presence == catalog.Unstorable && e.Kind == merkle.Symlink:
		return syncproto.LackLink
	case presence == catalog.Unstorable:
		return syncproto.LackName
	case presence == catalog.Ignored, t.isOrphan(path):
		return syncproto.LackIgnored
	case presence == catalog.Withheld:
		return syncproto.LackWithheld
	case t.host.Replaced(path, e), presence == catalog.Here && t.catalog.Record(path).Suspect:
		return syncproto.LackChanged
	case presence == catalog.Evicted:
		return syncproto.LackNotDownloaded
	case presence != catalog.Here:
		return syncproto.LackMissing
	}
	return syncproto.LackNone
}

// isOrphan reports whether the directory of a path is deleted. The path is then live only because the node that deleted
// the directory ignored it.
func (t *Tracker) isOrphan(path string) bool {
	dir, _ := merkle.SplitPath(path)
	return dir != "" && t.catalog.CurrentDisk(dir).Kind != merkle.Dir && !t.tree.Get(dir).Live()
}

// lackForPeers returns the reason that peers are given for why this node does not store e, the synced version of a
// path. Unlike Lack, it also denies a copy that is here but no longer selected, because nobody may rely on a copy that
// is about to be freed.
func (t *Tracker) lackForPeers(path string, e *merkle.Entry) syncproto.MissingReason {
	why := t.Lack(path, e)
	if why == syncproto.LackNone && e.Live() && t.catalog.Unselected(path, e.IsDir()) {
		return syncproto.LackLeaving
	}
	return why
}

// isExcluded reports whether a node lacks a path by a user's choice.
func isExcluded(why syncproto.MissingReason) bool {
	return why == syncproto.LackIgnored || why == syncproto.LackUnselected || why == syncproto.LackWithheld
}

// explain says why a node does not count as a copy.
func explain(l syncproto.MissingPath) string {
	switch l.Why {
	case syncproto.LackIgnored:
		return "it ignores " + l.Path
	case syncproto.LackWithheld:
		return "it was not sent " + l.Path + ", which another machine ignores"
	case syncproto.LackUnselected, syncproto.LackLeaving:
		return "it has not selected " + l.Path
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

// examine answers a query about what this node stores, for at most pageSize paths. It lists only the topmost of the
// lacking paths.
func (t *Tracker) examine(q *syncproto.CopyQuery) *syncproto.CopyAnswer {
	a := &syncproto.CopyAnswer{ID: q.ID, Scanning: !t.catalog.Scanned()}
	covered := folder.Below()
	look := func(path string, e *merkle.Entry) {
		if covered(path) {
			return
		}
		if why := t.lackForPeers(path, e); why != syncproto.LackNone {
			a.Lacking, covered = append(a.Lacking, syncproto.MissingPath{Path: path, Why: why}), folder.Below(path)
		}
	}
	switch top := t.tree.Get(q.Path); {
	case a.Scanning || q.Path == "" || q.After != "":
	case !top.Live() && (t.catalog.Unselected(q.Path, true) || t.catalog.Ignores(q.Path, true)): // it would not store one there
		a.Lacking = []syncproto.MissingPath{{Path: q.Path, Why: syncproto.LackIgnored}}
	case !top.Live() && t.host.MayHaveMissed(q.Path):
		a.Lacking = []syncproto.MissingPath{{Path: q.Path, Why: syncproto.LackMissing}}
	default:
		look(q.Path, top)
	}
	if a.Scanning || len(a.Lacking) > 0 {
		return a
	}
	n := 0
	for path, e := range t.tree.List(merkle.Listing{Path: q.Path, After: q.After}) {
		look(path, e)
		if n++; n == pageSize || len(a.Lacking) == syncproto.MaxLacking {
			a.Next = path
			break
		}
	}
	return a
}

// Handle handles a peer's query, or its answer to one. An error is a protocol violation.
func (t *Tracker) Handle(p *session.Peer, m syncproto.Message) error {
	switch m := m.(type) {
	case *syncproto.CopyQuery:
		if m.After != "" && !folder.Below(m.Path)(m.After) {
			return fmt.Errorf("query for %.200q continues outside it: %w", m.Path, merkle.ErrFormat)
		}
		if m.Await != nil {
			t.delay(p, m)
		} else {
			t.sessions.Send(p, t.examine(m))
		}
	case *syncproto.EntryQuery:
		if m.Wanted {
			t.answerWanted(p, m)
			break
		}
		a := &syncproto.CopyAnswer{ID: m.ID, Scanning: !t.catalog.Scanned(), Exact: true}
		for _, path := range m.Paths {
			a.Entries = append(a.Entries, t.describe(path))
		}
		if len(m.Paths) == 0 {
			a.Complete = t.promise(p, time.Now())
		} else {
			t.sessions.SendRoot(p)
		}
		t.sessions.Send(p, a)
	case *syncproto.CopyAnswer:
		t.answered(p, m)
	case *syncproto.Shortfall:
		t.shortfalls.received[p], p.NearlyFull = *m, m.NearlyFull
	}
	return nil
}

func (t *Tracker) describe(path string) (q syncproto.Queried) {
	if e := t.tree.Get(path); e.Live() {
		q.Attributes, q.Why = e.ContentHash(), t.lackForPeers(path, e)
	}
	return q
}

// NotStored counts the synced files that this node ignores, cannot store or has not downloaded. In a large folder
// counting takes a while, so the result may be a few seconds old. While working is true it would take far longer, so a
// large folder then gets the last result.
func (t *Tracker) NotStored(working bool) int {
	if working && t.catalog.RecordCount() > pageSize {
		return t.notStored
	}
	const quick, share = 2 * time.Millisecond, 100 // a slower count takes at most 1/share of the time
	if begun := time.Now(); !begun.Before(t.recount) {
		t.notStored = t.catalog.FilesNotHeld()
		if took := time.Since(begun); took > quick && t.catalog.RecordCount() > pageSize {
			t.recount = begun.Add(share * took)
		}
	}
	return t.notStored
}

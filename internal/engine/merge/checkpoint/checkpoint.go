// Package checkpoint keeps an idle program from taking its SQLite database back. In WAL mode, commits go to a log,
// which syncs like any file. The last program that closes the database copies them into it: a checkpoint. That changes
// the file, but is no new work, so it must lose against a peer's change that was made with the same log.
//
// The rules only choose which versions a node makes. reconcile.Merge stays as it is, so nodes of all releases converge.
//
//   - A change of the database is a checkpoint if it has exactly the content that was predicted from the synced
//     database and log (predict.go). Its version names the log's origin as that of its content, and has no token.
//     Bytes after the last page do not matter: a program may let the file grow in steps (SQLITE_FCNTL_CHUNK_SIZE).
//   - A change of the database claims, in its vector, the origins of the logs that this disk has had beside it. So it
//     has seen the content of their checkpoints, which lose without a conflict copy.
//   - A claim also covers the earlier stamps of the log's author. So those are a gap, unless this node is known to
//     have all that author's earlier versions of the database. A version in a gap becomes a conflict copy.
//   - A version of the database that covers a log's origin by itself says nothing about the log. So a log that is
//     published with its database gets a later stamp, and a later version that lacks its commits has a gap.
//
// Whenever something is not known, a checkpoint counts as a change, and both databases are kept.
package checkpoint

import (
	"log/slog"
	"slices"

	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// Config has the dependencies of a Tracker.
type Config struct {
	Folder  *folder.Folder
	Catalog *catalog.Catalog
	Loop    *loop.Loop
	Members map[merkle.NodeID]merkle.Vector // what each member says it has seen
	Log     *slog.Logger

	// Lazy says that the node downloads files on demand. Peers ask it only for contents whose origin it is.
	Lazy bool
	// SeesOpenFiles says that a peer's log waits for the programs that have the database open. Otherwise they may go on
	// without its commits.
	SeesOpenFiles bool
}

// A Tracker follows the databases of one folder that have logs. It belongs to the replica's loop.
type Tracker struct {
	o     Config
	self  merkle.NodeID
	store store

	databases map[string]*database
	changed   map[string]bool // databases whose record, or that of their log, has changed
	unsettled map[string]bool // databases that wait for a prediction, a proof, or to be stored
	working   *database       // whose prediction is running; nil: none
}

// New returns the Tracker of a folder, with what the last run has stored.
func New(o Config) *Tracker {
	t := &Tracker{
		o: o, self: o.Folder.Marker.Node, store: store(o.Folder.State),
		databases: make(map[string]*database), changed: make(map[string]bool), unsettled: make(map[string]bool),
	}
	for _, f := range t.store.load() {
		t.databases[string(f.Path)], t.changed[string(f.Path)] = &database{facts: f, stored: f}, true
	}
	return t
}

// Note is called with each path whose entry or record has changed.
func (t *Tracker) Note(path string) {
	if database, ok := appfiles.DatabaseOfLog(path); ok {
		t.changed[database] = true
	} else if t.databases[path] != nil {
		t.changed[path] = true
	}
}

// NoteEqual notes that a peer has the same tree, which therefore includes all its changes up to its logs. The peer
// would say so itself, but a pass does not wait for that, and the nodes that get a log from here need to know it too.
func (t *Tracker) NoteEqual(peer merkle.NodeID) {
	t.examineChanged()
	for path := range t.unsettled {
		if d := t.databases[path]; d.Had.Of(peer) != 0 && t.isCurrent(path, d) {
			t.o.Catalog.AddSeen(merkle.Vector{{Node: peer, Stamp: d.Had.Of(peer)}})
			d.prove(t.o.Catalog.Seen())
		}
	}
}

// NeedsLaterStamp reports whether path is a log whose database has a version with this node's stamp.
func (t *Tracker) NeedsLaterStamp(path string, stamp merkle.Stamp) bool {
	database, ok := appfiles.DatabaseOfLog(path)
	if !ok {
		return false
	}
	e := t.o.Catalog.Tree.Get(database)
	return e.Live() && e.Version.Vector.Of(t.self) >= stamp && t.isDatabase(database)
}

// OwnLog returns the synced log of a database that has the version e, which may be nil, and the stamp of this node's
// first log for that content. The stamp is 0 if it has written none.
func (t *Tracker) OwnLog(path string, e *merkle.Entry) (log *merkle.Entry, first merkle.Stamp) {
	if d := t.databases[path]; d != nil && e.Live() && e.Content == d.Content {
		return t.o.Catalog.Tree.Get(appfiles.Log(path)), d.First
	}
	return nil, 0
}

// ClaimsOwnLog reports whether theirs has its stamp of this node from a log that was written here for mine. It is
// then no stamp of a clone.
func (t *Tracker) ClaimsOwnLog(path string, mine, theirs *merkle.Entry) bool {
	log, first := t.OwnLog(path, mine)
	stamp := theirs.Version.Vector.Of(t.self)
	return log != nil && theirs.Version.Author != t.self && first != 0 && first <= stamp && stamp <= log.Version.Vector.Of(t.self)
}

// AddsNothing reports whether the database mine and this node's log already have all the commits of a peer's version
// of the database: a reader has checkpointed this log. If the peer has left the database as it is, theirs is nil, and
// the log must have had nothing to copy.
func (t *Tracker) AddsNothing(path string, mine, theirs *merkle.Entry) bool {
	if log := t.o.Catalog.Tree.Get(appfiles.Log(path)); theirs == nil && (!log.Live() || log.Size == 0) {
		return true
	}
	log, first := t.OwnLog(path, mine)
	if !log.Live() || first == 0 {
		return false
	}
	if theirs == nil {
		return t.databases[path].Result == mine.Content
	}
	copied := theirs.Version.Content
	isCheckpoint := copied.Node == t.self && first <= copied.Stamp && copied.Stamp <= log.Version.Vector.Of(t.self)
	return theirs.Kind == merkle.File && isCheckpoint && reconcile.SameMetadata(&mine.Attributes, &theirs.Attributes)
}

// A Change has what Annotate needs to know about a local change, besides its version.
type Change struct {
	Blocks   merkle.BlockList // of the file; nil if its content is as before
	Locked   bool             // it was made under an explicit lock, and then never yields
	Incoming []*merkle.Entry  // the peers' versions that wait for it
}

// Annotate returns e, this node's new version of path, with the basis of a log, or with the claims of a database and
// its flag if it is a checkpoint. before is the version that the disk had until then. Either may be nil.
func (t *Tracker) Annotate(path string, e, before *merkle.Entry, c Change) *merkle.Entry {
	if database, isLog := appfiles.DatabaseOfLog(path); isLog && e.Live() && e.Kind == merkle.File {
		if beside := t.onDisk(database); beside != nil && t.isAsRecorded(database) {
			return reconcile.WithBasis(e, before, beside)
		}
	}
	if t.changed[path] {
		t.examine(path)
	}
	d := t.databases[path]
	if d == nil || !e.Live() || e.Kind != merkle.File || !before.Live() || before.Content != d.Content {
		return e
	}
	v, hasCommits := e.Version, t.isResult(path, d, e, c.Blocks)
	var gaps []merkle.Gap
	if !hasCommits {
		gaps = t.gapForOwnLog(path, d, before)
	}
	if e.Content != before.Content {
		gaps = append(gaps, d.gapsOfClaims(v.Vector)...)
		v.Vector = v.Vector.Join(d.Had)
	}
	switch {
	case c.Locked:
	case e.Content == before.Content:
		if reconcile.SameMetadata(&e.Attributes, &before.Attributes) { // the log had been copied already
			v.Token = merkle.Token{}
		}
	case hasCommits && v.Vector.Of(d.Log.Node) >= d.Log.Stamp && t.mayYield(before, d.Log):
		v.Content, v.Token = d.Log, merkle.Token{}
		for _, theirs := range c.Incoming {
			if t.differsInPadding(d, e, theirs) {
				v.Vector = v.Vector.With(theirs.Version.Author, theirs.Version.Stamp)
			}
		}
	}
	if v.Uncertainty != nil {
		gaps = append(gaps, v.Uncertainty.Gaps...)
	}
	return reconcile.WithUncertainty(e.WithVersion(v), merkle.Uncertainty{Gaps: gaps})
}

// isResult reports whether e, which is on the disk, has the pages that a checkpoint gives the database.
func (t *Tracker) isResult(path string, d *database, e *merkle.Entry, blocks merkle.BlockList) bool {
	if d.Size == 0 || e.Size <= d.Size {
		return e.Content == d.Result
	}
	if blocks == nil {
		blocks = t.o.Catalog.BlocksOf(path, e.Content)
	}
	file, err := t.o.Folder.Root.OpenFile(path)
	if err != nil {
		return false
	}
	defer file.Close()
	found, err := pagesIn(file, blocks)
	return err == nil && found == pages{d.Result, d.Size}
}

// differsInPadding reports whether theirs is a checkpoint of the same log as e, by a program that has left another
// number of bytes after the last page. e may replace it. Only the author of the log can tell so of a padded one.
func (t *Tracker) differsInPadding(d *database, e, theirs *merkle.Entry) bool {
	v := theirs.Version
	if theirs.Kind != merkle.File || v.Content != d.Log || theirs.Content == e.Content {
		return false
	}
	hasLost := v.Uncertainty != nil && slices.ContainsFunc(v.Uncertainty.Gaps, func(g merkle.Gap) bool { return g.Node == v.Author })
	return !hasLost && (theirs.Content == d.Result || d.Log.Node == t.self && d.Size > 0 && theirs.Size > d.Size)
}

// gapForOwnLog returns a gap for a version that lacks the commits of this node's log, although its stamp is later. That
// is so after a chmod, or a checkpoint of only some of them.
func (t *Tracker) gapForOwnLog(path string, d *database, before *merkle.Entry) []merkle.Gap {
	if d.Log.Node != t.self || before.Version.Vector.Of(t.self) >= d.Log.Stamp {
		return nil
	}
	if log := appfiles.Log(path); t.o.Catalog.LastDisk(log).Size == 0 || !t.isAsRecorded(log) {
		return nil
	}
	return []merkle.Gap{{Node: t.self, After: d.Log.Stamp - 1, Last: d.Log.Stamp}}
}

// mayYield reports whether any version that covers the origin of a log has both its commits and those of the database
// e. A checkpoint contains both.
func (t *Tracker) mayYield(e *merkle.Entry, log merkle.Component) bool {
	origin := e.Version.Origin()
	switch {
	case e.Version.Vector.Of(log.Node) >= log.Stamp:
		return false
	case log.Node == t.self:
		return true
	case t.o.Lazy:
		return false
	}
	// A node takes no log from a peer that lacks its own version of the database.
	return origin.Node == log.Node || origin.Node == t.self || t.o.Members[log.Node].Of(origin.Node) >= origin.Stamp
}

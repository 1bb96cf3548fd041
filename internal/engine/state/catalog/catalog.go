// Package catalog holds what a replica knows about its folder, and makes that durable.
//
// For each path it has an entry in the Merkle tree, which is the synced version, and a Record, which describes the file
// on this disk. It also issues this node's stamps, and tracks which changes of other nodes the tree includes.
//
// A changed path is marked dirty. Dirty paths are committed to the index in groups, by a worker (commit.go). Until
// then a write-ahead log keeps what was sent to peers through a kill (writeahead.go).
//
// A Catalog belongs to the replica's loop, and is not safe for concurrent use.
//
// sync.go decides what a commit syncs. [Presence] says why a path is not on this disk, and unselected.go what a local
// change in an unselected directory means.
package catalog

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"resonate/internal/engine/state/loop"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/folder/statefile"
	"resonate/merkle"
	"resonate/pkg/fs/durable"
	"resonate/pkg/fs/safefs"
)

// A Host is what a catalog needs of its replica. The loop calls all methods except BeforeIndex.
type Host interface {
	// Save returns what the index is to store for a path.
	Save(path string) index.Change
	// Meta returns what the index is to store for the whole replica. clean is true for the last commit of a clean exit.
	Meta(clean bool) *index.Meta
	// OldestIntent returns the oldest generation of the log of intents that is still needed.
	OldestIntent() uint64
	// BeforeIndex puts on the disk all that must be there before the index is written. It runs in the worker that
	// commits, and may change meta. ErrChanged is no failure: the paths then join the next group.
	BeforeIndex(meta *index.Meta, group []index.Change) error
	// Committed reports the result of a group's commit.
	Committed(err error, group []index.Change)
	// Failed reports that commits fail, or with nil that they work again.
	Failed(err error)
	// Queued reports whether a path is still to be announced to a peer.
	Queued(path string) bool
}

// Options are the dependencies of a catalog.
type Options struct {
	Self     merkle.NodeID
	SendOnly bool         // the node takes no changes from peers
	Lazy     bool         // the node downloads files on demand
	Root     *safefs.Root // for Clash, and the labels at which tests inject faults
	Rules    *folder.Rules
	Loop     *loop.Loop
	Host     Host
	Log      *slog.Logger

	LeftBehind func(dir string) bool // see IsLeftBehind
	Changed    func(path string)     // if not nil, RecordChanged calls it
}

// A Catalog is the tree and the records of one folder. The zero value is an empty catalog that cannot commit.
type Catalog struct {
	Tree   merkle.Tree // set entries with PutEntry, which keeps the records in step
	Stamps Stamps

	o       Options
	index   *index.Index
	intents *index.Intents
	stamp   lastStamp
	records recordTable
	dirty   dirtySet // paths whose state in the index is outdated
	commit  commitState
	scanned bool // see Scanned

	undelivered
	withheld map[string]bool // see withheld.go

	tombstone *index.Record // the last one without a record that Stored has returned

	postponed int // groups in a row that SyncFolder has given up; the worker that commits owns it

	seen     merkle.Vector                  // the tree includes all changes up to here
	horizon  merkle.Vector                  // every member has seen all changes up to here
	highest  map[merkle.NodeID]merkle.Stamp // the highest stamp of each node that was met anywhere
	wasEqual bool                           // a peer has had the same tree in this run
	safe     merkle.Vector                  // the newest value of seen whose deletions are all committed
	saving   merkle.Vector                  // a later value of seen, which becomes safe next
}

// New returns an empty catalog.
func New(o Options) *Catalog {
	cat := &Catalog{
		o: o, highest: make(map[merkle.NodeID]merkle.Stamp), commit: commitState{unsaved: make(map[string][]*index.Bundle)},
	}
	cat.Clear()
	return cat
}

// UseIndex makes the catalog commit to x, and continues from the stamps and vectors that x has stored. The last
// issued stamp in the state directory is trusted only if the machine has not restarted since x was written.
func (cat *Catalog) UseIndex(x *index.Index, state string, sameBoot bool) {
	meta := x.Meta()
	cat.index, cat.stamp.path = x, statefile.Stamp.Path(state)
	cat.Stamps = Stamps{
		last: meta.Reserved, reserved: meta.Reserved, Clock: time.Now,
		reserve: func(limit merkle.Stamp) error { return x.Reserve(cat.o.Self, limit) },
		note:    cat.stamp.write,
	}
	if sameBoot {
		cat.Stamps.last = readLastStamp(state, meta.Reserved)
	}
	cat.Stamps.Floor = max(meta.Reserved, merkle.Stamp(time.Now().UnixMicro()))
	cat.seen, cat.horizon, cat.commit.gathered = meta.Seen, meta.Horizon, meta.Written
	cat.NoteKnown(meta.Horizon)
	cat.undelivered.restore(state)
}

// Close closes the stamp file, and saves which files are only here.
func (cat *Catalog) Close() {
	cat.stamp.close()
	cat.undelivered.save()
}

// UseIntents gives the catalog the log that it writes ahead to, and cuts after each commit.
func (cat *Catalog) UseIntents(log *index.Intents) { cat.intents = log }

// Scanned reports whether the first scan has ended. Until then, the records may describe the folder as the last run
// has left it.
func (cat *Catalog) Scanned() bool { return cat.scanned }

// SetScanned sets what Scanned reports.
func (cat *Catalog) SetScanned(scanned bool) { cat.scanned = scanned }

// Clear drops all entries and records, so that they can be loaded again.
func (cat *Catalog) Clear() {
	cat.Tree, cat.records, cat.undelivered = merkle.Tree{}, recordTable{}, undelivered{self: cat.o.Self, tree: &cat.Tree}
	cat.withheld = nil
}

// ListPage calls each, on the loop, for the next n paths of part, and advances part. more is false at its end. Any
// goroutine but the loop may call it.
func (cat *Catalog) ListPage(ctx context.Context, part *merkle.Listing, n int, each func(string, *merkle.Entry)) (more bool, err error) {
	return loop.Call(ctx, cat.o.Loop, func() (bool, error) {
		for path, e := range cat.Tree.List(*part) {
			if n--; n < 0 {
				return true, nil
			}
			part.After = path
			each(path, e)
		}
		return false, nil
	})
}

// SetAside renames a damaged index, so that a new one can be built.
func SetAside(path string, cause error, log *slog.Logger) error {
	aside := fmt.Sprintf("%s.damaged-%s", path, time.Now().UTC().Format("20060102T150405"))
	log.Error("the index is damaged: it is set aside and rebuilt; no files are deleted", "cause", cause, "aside", aside)
	return durable.Rename(path, aside)
}

// Package crash knows what a node may have lost when its machine went down without warning: the versions that it
// published after its last commit. It marks the node's next versions so that they displace none of those, and it
// recognises them when peers announce them. Its work ends when all members have been compared with.
package crash

import (
	"log/slog"
	"slices"
	"time"

	"resonate/beneath"
	"resonate/control"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
)

// A Recovery is the state of one node. It belongs to one goroutine.
type Recovery struct {
	self merkle.NodeID
	root *beneath.Root
	log  *slog.Logger

	crash     *index.Crash    // nil: nothing can be missing
	untouched map[string]bool // by directory: whether its names were as at the last commit when first asked for
	notices   []control.Problem
}

// New returns the state that the last run has saved.
func New(self merkle.NodeID, root *beneath.Root, log *slog.Logger, saved *index.Crash) *Recovery {
	return &Recovery{self: self, root: root, log: log, crash: saved, untouched: make(map[string]bool)}
}

// Unclean reports whether the machine may have lost power since the run that wrote last. boot identifies this boot.
func Unclean(last index.Meta, boot string) bool {
	return !last.Clean && !last.Node.IsZero() && last.Boot != boot
}

// Begin notes a crash of the run that wrote last. No stamp above floor was ever issued, and the next one must be.
func (r *Recovery) Begin(last index.Meta, floor merkle.Stamp) {
	c := &index.Crash{Committed: last.Written, Restarted: time.Now().UnixNano(), Reserved: last.Reserved, Floor: floor}
	if r.crash != nil {
		c.Committed = r.crash.Committed
	}
	// A folder that was made after its index was written is a backup. What it lacks was not lost by this disk. That
	// holds for a later crash too, until the node has caught up.
	if born, _ := r.root.Born(folder.StateDir); born > last.Written || r.crash != nil && r.crash.Reserved == 0 {
		c.Reserved = 0
	}
	r.crash = c
}

// Recovered notes that the interrupted work of the last run is finished. That has changed the ctimes of files, which
// still count as left by the crash.
func (r *Recovery) Recovered() {
	if r.crash != nil {
		r.crash.Restarted = time.Now().Add(time.Microsecond).UnixNano() // ctimes that must differ may run ahead of the clock
	}
}

// Saved returns what the index has to keep, nil if the recovery is over.
func (r *Recovery) Saved() *index.Crash { return r.crash }

// Settle ends the recovery if no member can have a version that this node has lost and not heard of. That is so if all
// have the same tree as this node, or if the horizon has passed one of its later stamps.
func (r *Recovery) Settle(allEqual bool, horizon merkle.Vector) (ended bool) {
	clear(r.untouched)
	if r.crash == nil || !allEqual && horizon.Of(r.self) <= r.crash.Floor {
		return false
	}
	r.crash = nil
	return true
}

// leftByCrash reports whether a file has not changed since the start that followed the crash.
func (r *Recovery) leftByCrash(d index.Disk) bool {
	return r.crash != nil && d.Kind == merkle.File && d.CTime <= r.crash.Restarted
}

// IsDebris reports whether the crash may have left a file, and it is empty or all zeros. blocks is nil if not read.
func (r *Recovery) IsDebris(d index.Disk, blocks merkle.BlockList) bool {
	return r.leftByCrash(d) && blocks != nil && !slices.ContainsFunc(blocks, func(b merkle.Block) bool {
		return !folder.IsHole(b) && b.Hash != merkle.HashBlock(make([]byte, b.Size))
	})
}

// A Found describes the file from which a new version is made.
type Found struct {
	Disk   index.Disk
	Blocks merkle.BlockList // nil: it was not read
	Unseen bool             // it was written while the synced version was not on the disk
}

// Mark returns the new version e, which replaces old, with all that it was made without. old may be nil.
func (r *Recovery) Mark(e, old *merkle.Entry, found Found, horizon merkle.Vector) *merkle.Entry {
	var seen merkle.Vector
	d := merkle.Doubt{Gaps: InheritedGaps(old, horizon)}
	if own := e.Version.Doubt; own != nil { // from a peer's version that e replaces too
		d.Gaps = append(d.Gaps, own.Gaps...)
	}
	if old != nil {
		seen = old.Version.Vector
	}
	if r.crash != nil && seen.Of(r.self) < r.crash.Floor {
		d.Gaps = append(d.Gaps, merkle.Gap{Node: r.self, After: seen.Of(r.self), Last: r.crash.Floor})
	}
	if old.Live() && !merkle.SameContent(e, old) {
		if origin := old.Version.Origin(); found.Unseen || r.leftByCrash(found.Disk) && r.wasLost(old, e.MTime) {
			d.Gaps = append(d.Gaps, merkle.Gap{Node: origin.Node, After: origin.Stamp - 1, Last: origin.Stamp})
		}
	}
	d.Debris = r.IsDebris(found.Disk, found.Blocks)
	return reconcile.WithDoubt(e, d)
}

// InheritedGaps returns the gaps of old that the next version must keep, because a member may get that version without
// getting old. old may be nil.
func InheritedGaps(old *merkle.Entry, horizon merkle.Vector) []merkle.Gap {
	if old == nil || old.Version.Doubt == nil || horizon.Covers(old.Version.Vector) {
		return nil
	}
	return slices.Clone(old.Version.Doubt.Gaps)
}

// wasLost reports whether the disk has lost the synced version of a file that it has with other content. That is so if
// the file is older. With the same date it is so if the version was saved here, and no commit has flushed it.
func (r *Recovery) wasLost(synced *merkle.Entry, mtime int64) bool {
	origin := synced.Version.Origin()
	unflushed := origin.Node == r.self && time.UnixMicro(int64(origin.Stamp)).UnixNano() > r.crash.Committed
	return mtime < synced.MTime || mtime == synced.MTime && unflushed
}

// madeAndLost reports whether this node made an operation after it had synced mine, and before the crash.
func (r *Recovery) madeAndLost(op merkle.Component, mine *merkle.Entry) bool {
	return r.crash != nil && op.Node == r.self && op.Stamp <= r.crash.Reserved &&
		(mine == nil || mine.Version.Vector.Of(r.self) < op.Stamp)
}

// Announced is called for each version that a peer announces, before it changes the disk.
func (r *Recovery) Announced(path string, e *merkle.Entry) {
	if r.crash == nil {
		return
	}
	dir, _ := merkle.SplitPath(path)
	r.isUntouched(dir)
	if e.IsDir() {
		r.isUntouched(path)
	}
}

// isUntouched reports whether no name was made or removed in a directory since the last commit before the crash. A
// directory that is missing counts as untouched: it comes back as a whole.
func (r *Recovery) isUntouched(dir string) bool {
	untouched, known := r.untouched[dir]
	if !known {
		name := dir
		if dir == "" {
			name = "."
		}
		info, err := r.root.Lstat(name)
		slack := clockSlack
		if info.CTime%int64(time.Second) == 0 {
			slack = coarseSlack
		}
		untouched = folder.Absent(err) || err == nil && info.CTime < r.crash.Committed-int64(slack)
		r.untouched[dir] = untouched
	}
	return untouched
}

// How far the times of a file system may lag behind the clock, if it keeps fractions of seconds and if it does not.
const (
	clockSlack  = 20 * time.Millisecond
	coarseSlack = 2 * time.Second
)

// LostSave reports whether theirs is a file that was saved here, and that the disk no longer had after the crash. It
// must not replace mine, which is on the disk: other files there may depend on that, as a database does on its log.
//
// A missing file may have been deleted, and the journal of a database must not come back. So such a file gets its name
// again only if its directory shows that the disk never had it.
func (r *Recovery) LostSave(path string, mine, theirs *merkle.Entry) bool {
	if theirs.Kind != merkle.File || theirs.Version.Author != r.self || !r.madeAndLost(theirs.Version.Origin(), mine) ||
		reconcile.IsCopy(path, theirs) {
		return false
	}
	if mine != nil && !theirs.Version.Vector.Covers(mine.Version.Vector) {
		return false // an ordinary conflict
	}
	if mine.Live() {
		return mine.Kind == merkle.File && mine.Size > 0 && mine.Content != theirs.Content
	}
	dir, _ := merkle.SplitPath(path)
	return !r.isUntouched(dir)
}

// Replaces reports whether e replaces debris that this node has published. An edit of that file does not count.
func (r *Recovery) Replaces(e, mine *merkle.Entry) bool {
	return reconcile.Outranks(e, mine) && mine.Version.Author == r.self &&
		(e.Version.Content.Stamp != 0 || !e.Version.Vector.Covers(mine.Version.Vector))
}

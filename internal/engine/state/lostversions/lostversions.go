// Package lostversions knows which versions a node may have made and lost: in a crash, because its machine was restored
// from a backup, or because a clone has made them. It gives the node's next versions gaps, so that they displace none
// of those, and it recognises them when peers announce them. Its work ends when all members have been compared with.
//
// WithGaps and certain have that rule. doc_design.go describes how a replica as a whole survives crashes.
package lostversions

import (
	"log/slog"
	"maps"

	"resonate/internal/control"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A Tracker is the state of one node. It belongs to one goroutine.
type Tracker struct {
	self merkle.NodeID
	root *safefs.Root
	log  *slog.Logger

	started   merkle.Stamp          // at the start, the tree had all of this node's versions up to here
	first     merkle.Stamp          // the first stamp of this run; 0: none yet
	sent      merkle.Stamp          // at the start, a peer was known to have this node's versions up to here
	delivered merkle.Stamp          // the same for the next start
	merged    bool                  // all members have had the same tree as this node since the start
	announced map[merkle.Stamp]bool // until then: this node's stamps of the contents that peers have announced

	crash     *index.Crash    // nil: no crash has lost anything
	untouched map[string]bool // by directory: whether its names were as at the last commit when first asked for
	notices   []control.Problem
}

// New returns the Tracker of a node without earlier runs. saved is the crash that the index has, or nil.
func New(self merkle.NodeID, root *safefs.Root, log *slog.Logger, saved *index.Crash) *Tracker {
	return &Tracker{self: self, root: root, log: log, merged: true, crash: saved, untouched: make(map[string]bool)}
}

// Restarted notes that the node has run before, and surely has its own versions up to the stamp last. Its last issued
// stamp proves nothing: an earlier run may have begun with a backup, and ended before it met a peer. meta is what the
// last run has saved, and members has what each other member has seen.
func (l *Tracker) Restarted(last merkle.Stamp, meta index.Meta, members map[merkle.NodeID]merkle.Vector) {
	l.started, l.sent, l.delivered, l.merged = last, meta.Delivered, meta.Delivered, false
	for _, seen := range members {
		l.sent = max(l.sent, seen.Of(l.self))
	}
}

// Delivered notes that a peer has the same tree as this node, whose last stamp is given. The peer reports what it has
// seen only later, and a pass does not wait for that.
func (l *Tracker) Delivered(last merkle.Stamp) { l.delivered = last }

// Save adds to meta what the next run has to know.
func (l *Tracker) Save(meta *index.Meta) { meta.Crash, meta.Delivered = l.crash, l.delivered }

// Merged reports whether all members have had the same tree as this node since the start.
func (l *Tracker) Merged() bool { return l.merged }

// Merge notes that all members have the same tree as this node.
func (l *Tracker) Merge() { l.merged = true }

// Announced is called for each version that a peer announces, before it changes the disk.
func (l *Tracker) Announced(path string, e *merkle.Entry) {
	l.noteDirectories(path, e)
	l.noteSent(e)
}

// Clone returns a copy for another goroutine, without the notices.
func (l *Tracker) Clone() *Tracker {
	c := *l
	c.announced, c.untouched, c.notices = maps.Clone(l.announced), maps.Clone(l.untouched), nil
	return &c
}

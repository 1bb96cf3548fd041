package lostversions

import (
	"cmp"
	"slices"

	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// A node's next stamp is greater than those that it has lost, so by its vector a new version has seen the lost ones.
// The version therefore lists gaps. A peer that has a version from a gap keeps it as a conflict copy.

// certain reports whether no member can have a version that this node has made and does not know. A start cannot prove
// that, even after a clean exit: a snapshot of the machine leaves no trace.
func (l *Tracker) certain() bool { return l.merged && l.crash == nil }

// Author returns this node as the author of an operation with a new stamp.
func (l *Tracker) Author(stamp merkle.Stamp, horizon merkle.Vector) reconcile.Author {
	by := reconcile.Author{Node: l.self, Stamp: stamp}
	if l.first = cmp.Or(l.first, stamp); l.certain() {
		return by
	}
	by.Uncertain.First = l.first
	if l.crash == nil { // else the horizon may include deletions that the disk has lost
		by.Uncertain.Since = min(horizon.Of(l.self), l.started)
	}
	return by
}

// A Source describes what a new version is made from.
type Source struct {
	Old        *merkle.Entry // the version that it replaces, or nil
	Concurrent *merkle.Entry // a peer's version that it includes too, or nil

	// The file that it describes, if a user has changed that.
	Disk   index.Disk
	Blocks merkle.BlockList // nil: it was not read
	Unseen bool             // it was written while Old was not on the disk

	// If it is a database: the synced version of its log, and the first stamp that this node has given to a log of Old.
	// The checkpoints of those logs have their stamps as origins, and must not seem lost. FirstLog 0: there is none.
	Log      *merkle.Entry
	FirstLog merkle.Stamp
}

// WithGaps returns e, a new version by the given author, with all that it was made without. e may be nil. A peer that
// derives e from a move or a recursive deletion gets the same result.
func (l *Tracker) WithGaps(e *merkle.Entry, by reconcile.Author, from Source, horizon merkle.Vector) *merkle.Entry {
	if e == nil {
		return nil
	}
	gaps := inheritedGaps(from.Old, horizon)
	if d := e.Version.Uncertainty; d != nil { // from a move, or from a peer's version that e replaces too
		gaps = append(gaps, d.Gaps...)
	}
	if l.missesOld(e, from) {
		origin := from.Old.Version.Origin()
		gaps = append(gaps, merkle.Gap{Node: origin.Node, After: origin.Stamp - 1, Last: origin.Stamp})
	}
	if by.Uncertain.First != 0 {
		gaps = l.appendLost(gaps, e, by, from, horizon)
	}
	return reconcile.WithUncertainty(e, merkle.Uncertainty{Gaps: gaps, CrashRemnant: l.IsCrashRemnant(from.Disk, from.Blocks)})
}

// inheritedGaps returns the gaps of old that the next version must keep, because a member may get that version without
// getting old. old may be nil.
func inheritedGaps(old *merkle.Entry, horizon merkle.Vector) []merkle.Gap {
	if old == nil || old.Version.Uncertainty == nil || horizon.Covers(old.Version.Vector) {
		return nil
	}
	return slices.Clone(old.Version.Uncertainty.Gaps)
}

// missesOld reports whether the content of e was written while the disk lacked that of the version it replaces.
func (l *Tracker) missesOld(e *merkle.Entry, from Source) bool {
	if !from.Old.Live() || merkle.SameContent(e, from.Old) {
		return false
	}
	return from.Unseen || l.leftByCrash(from.Disk) && l.wasLost(from.Old, e.MTime)
}

// appendLost appends the gaps for the author's stamps between its last known version of the path and e.
func (l *Tracker) appendLost(gaps []merkle.Gap, e *merkle.Entry, by reconcile.Author, from Source, horizon merkle.Vector) []merkle.Gap {
	after := stampIn(from.Old, by.Node)
	if after >= by.Uncertain.First { // the first version since the start got the gaps
		return gaps
	}
	if after = max(after, stampIn(from.Concurrent, by.Node)); after == 0 {
		after = by.Uncertain.Since
	}
	upTo := func(last merkle.Stamp) {
		if last > after {
			gaps = append(gaps, merkle.Gap{Node: by.Node, After: after, Last: last})
		}
	}
	// While it wrote the log, the author has lost only what the log's gaps say. A crash may have taken commits, though.
	if last := stampIn(from.Log, by.Node); from.FirstLog != 0 && last > after && l.crash == nil {
		upTo(from.FirstLog - 1)
		for _, g := range inheritedGaps(from.Log, horizon) {
			if g.After = max(g.After, after, from.FirstLog); g.Node == by.Node && g.After < g.Last {
				gaps = append(gaps, g)
			}
		}
		after = last
	}
	if origin := e.Version.Origin(); origin.Node == by.Node && origin.Stamp > after { // its own content is no gap
		upTo(origin.Stamp - 1)
		after = origin.Stamp
	}
	upTo(by.Stamp - 1)
	return gaps
}

// stampIn returns the last stamp of a node that e has seen. e may be nil.
func stampIn(e *merkle.Entry, node merkle.NodeID) merkle.Stamp {
	if e == nil {
		return 0
	}
	return e.Version.Vector.Of(node)
}

// InIntent returns e, the top entry of a move or a recursive deletion, as the intent of that operation stores it. The
// entry only stands for its author, whose Uncertain and Behind take the place of its gaps.
func InIntent(e *merkle.Entry, by reconcile.Author) *merkle.Entry {
	var gaps []merkle.Gap
	if by.Behind != nil {
		for _, c := range *by.Behind {
			gaps = append(gaps, merkle.Gap{Node: c.Node, After: c.Stamp})
		}
	}
	if u := by.Uncertain; u.First != 0 {
		gaps = append(gaps, merkle.Gap{Node: by.Node, After: u.Since, Last: u.First})
	}
	return reconcile.WithUncertainty(e, merkle.Uncertainty{Gaps: gaps})
}

// AuthorOf returns the author that InIntent has stored.
func AuthorOf(v merkle.Version) reconcile.Author {
	by := reconcile.Author{Node: v.Author, Stamp: v.Stamp, Token: v.Token}
	if v.Uncertainty == nil {
		return by
	}
	var behind merkle.Vector
	for _, g := range v.Uncertainty.Gaps {
		if g.Node == v.Author {
			by.Uncertain = reconcile.Uncertainty{Since: g.After, First: g.Last}
		} else {
			behind = behind.With(g.Node, g.After)
			by.Behind = &behind
		}
	}
	return by
}

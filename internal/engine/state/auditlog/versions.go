package auditlog

import (
	"resonate/internal/folder/audit"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// RecordOf returns the audit record of a version.
func RecordOf(kind audit.Kind, path string, e *merkle.Entry) audit.Record {
	rec := audit.Record{
		Kind: kind, Path: path, What: e.Kind, Content: audit.ContentHash(e.Content[:len(audit.ContentHash{})]),
		Author: e.Version.Author, Stamp: e.Version.Stamp, Token: e.Version.Token,
	}
	if e.Kind == merkle.File {
		rec.MTime = e.MTime
	}
	return rec
}

// Published records that a change of this node became the synced version of path.
func (j *Writer) Published(path string, e *merkle.Entry) {
	rec := RecordOf(audit.Published, path, e)
	rec.Extends = e.Version.Begun != 0
	j.Add(rec)
}

// Synced records that e became the synced version of path. It follows from the earlier version mine, which may be nil,
// and from theirs, which the peer from has announced. from is zero if no peer has. missed is as in a record.
func (j *Writer) Synced(path string, mine, theirs, e *merkle.Entry, from merkle.NodeID, missed merkle.Component) {
	j.synced(path, mine, theirs, e, from, missed, isEqualFile(mine, e))
}

// Adopted is Synced for a peer's version of a file that this node had already.
func (j *Writer) Adopted(path string, e *merkle.Entry, from merkle.NodeID) {
	j.synced(path, nil, e, e, from, merkle.Component{}, true)
}

// equalLabel is the Cause of an applied version that has changed at most an mtime. The history needs its record.
const equalLabel = "equal"

// isEqualFile reports whether two versions differ at most in their mtimes, and not because a user has touched one.
func isEqualFile(a, b *merkle.Entry) bool {
	if !a.Live() || !b.Live() || a.MTime != b.MTime && a.Version.Origin() == b.Version.Origin() {
		return false
	}
	return merkle.SameContent(a, b) && a.Mode == b.Mode && a.Owner == b.Owner && merkle.SameXattrs(a.Xattrs, b.Xattrs)
}

func (j *Writer) synced(path string, mine, theirs, e *merkle.Entry, from merkle.NodeID, missed merkle.Component, equal bool) {
	isNotice := reconcile.IsNotePath(path) && !e.Live() && !mine.Live() // no file has changed
	if j.audit == nil || isNotice || onlyJoined(mine, theirs, e) {
		return
	}
	rec := RecordOf(audit.Applied, path, e)
	rec.Peer, rec.Missed = from, missed
	rec.Extends, rec.Begun = reconcile.Extends(e, mine), e.Version.Begun
	switch made := !sameOperation(e, theirs) && !sameOperation(e, mine); {
	case made || from.IsZero() && e.Version.Author == j.self: // this node made e in response
		rec.Kind = audit.Published
	case !from.IsZero():
		rec.Claim = j.claim(path, mine, e)
	}
	if equal && rec.Kind == audit.Applied && rec.Claim == audit.NoClaim {
		rec.Cause = equalLabel
	}
	if rec.Claim == audit.NotMadeHere {
		j.log.Warn("a peer sent a version in this node's name that this node never created: that peer, or its source, is faulty or malicious",
			"path", path, "peer", from.Short(), "stamp", e.Version.Stamp)
	}
	j.Add(rec)
}

// onlyJoined reports whether e differs from mine in nothing but its version vector, because the peer has announced the
// same change with another one. That happens if a file is created again when only the peer still has its tombstone.
func onlyJoined(mine, theirs, e *merkle.Entry) bool {
	return sameOperation(mine, theirs) && sameOperation(mine, e) &&
		!merkle.SameEntry(mine, e) && merkle.SameEntry(mine.WithVersion(e.Version), e)
}

// sameOperation reports whether two entries result from the same operation.
func sameOperation(a, b *merkle.Entry) bool {
	return a != nil && b != nil && a.Version.Author == b.Version.Author && a.Version.Stamp == b.Version.Stamp
}

// claim returns what this node knows of a peer's version that names it as author or origin. mine is the synced entry.
func (j *Writer) claim(path string, mine, e *merkle.Entry) audit.Claim {
	v := e.Version
	if sameOperation(mine, e) && reconcile.WithDate(mine, e.MTime).ContentHash() == e.ContentHash() {
		return audit.NoClaim // the very version that is here, joined with another, whose date it may have
	}
	claim := audit.NoClaim
	for _, op := range []merkle.Component{{Node: v.Author, Stamp: v.Stamp}, v.Origin()} {
		if op.Node != j.self {
			continue
		}
		yes, perhaps := j.catalog.Stamps.Issued(op.Stamp)
		switch {
		case !yes && !perhaps:
			return audit.NotMadeHere
		case !yes:
			claim = audit.Earlier
		}
	}
	// A version that this run published stays in the tree until a newer one replaces it. Any other is not this node's.
	if yes, _ := j.catalog.Stamps.Issued(v.Stamp); v.Author != j.self || !yes || reconcile.IsCopy(path, e) {
		return claim
	}
	if j.Moved != nil && j.Moved(path) {
		return claim
	}
	if mine == nil && j.catalog.Horizon().Covers(v.Vector) { // deleted so long ago that it is not known any more
		return claim
	}
	if mine == nil || mine.Version.Vector.Of(j.self) < v.Stamp || sameOperation(mine, e) {
		return audit.NotMadeHere
	}
	return claim
}

// Recovered records a change that was in place before a crash. from is the old path of a move, or "".
func (j *Writer) Recovered(path, from string, e *merkle.Entry) {
	rec := RecordOf(audit.Recovered, path, e)
	rec.Other = from
	j.Add(rec)
}

// Behind records that a peer claims to have seen a later stamp of this node than this node knows.
func (j *Writer) Behind(peer merkle.NodeID, stamp merkle.Stamp) {
	j.log.Warn("a peer has seen later changes from this node than this node remembers: was its state restored from a backup? It continues after them", "peer", peer.Short())
	j.Add(audit.Record{Kind: audit.Behind, Peer: peer, Author: j.self, Stamp: stamp})
}

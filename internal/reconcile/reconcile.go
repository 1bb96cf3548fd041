// Package reconcile decides what to do when the local file, the synced version and a peer's version of a path differ.
// It is pure: its functions turn values into a plan, and the caller acts on it. In the names of this package,
// "incoming" means announced by a peer.
//
// Next is the entry point: from the Facts of a path it returns the one Step to take there now. A replica calls it
// before it publishes, fetches or applies anything, and to show the user what a path is waiting for.
//
// A local change first becomes a new version on top of the synced one (Publish). Two versions of a path are then merged
// (Merge). The version vectors decide. If neither has seen the other, the same one wins on every node, and the other
// becomes a conflict copy. No decision depends on which node takes it, or on the order in which versions arrive, so any
// number of nodes can resolve the same conflict and agree.
//
// Each of these rules has one place:
//
//   - Whether a burst of deletions or rewrites is held: [Guard].
//   - Whether a node repeats a move: [Follow]. The versions at the new name: [Carrier]. What is left under two names:
//     splits.go.
//   - Whether a file is another one than the last of its name, and when an empty file yields: created.go.
//   - Which changes do not revive a deleted directory: [IsByProduct].
//   - Which files make no conflict copies: desktop.go, git.go.
//   - How dates, and attributes that one disk cannot store, survive a first contact: equalcontent.go.
//   - What becomes of the files that a joining node brings: joinfiles.go.
//   - The base of edits after two equal merges: mergedbase.go.
package reconcile

import (
	"bytes"
	"cmp"

	"resonate/merkle"
)

// An Author says who makes a change, and when. One operation (an edit, a move, a batch) has one stamp.
type Author struct {
	Node  merkle.NodeID
	Stamp merkle.Stamp
	Token merkle.Token

	Uncertain Uncertainty
	// Behind has the nodes of which the author of a move may lack changes, with the stamp up to which it has all.
	// It is nil if there are none.
	Behind *merkle.Vector
}

// An Uncertainty says that an author may have made versions that it has lost, in a crash or with a restored backup. Its
// new versions then need gaps. The zero value says that it has lost none.
type Uncertainty struct {
	Since merkle.Stamp // the author knows all its deletions up to here, also those whose tombstones are dropped
	First merkle.Stamp // the first stamp of its current run
}

// Publish returns the new entry for a path that now has the attributes have, and whose synced version is synced. It
// returns nil if nothing has changed. have is nil if the path does not exist, and synced is nil if it never had an
// entry. Pass a directory that is implied by its contents as if it had been found.
func Publish(synced *merkle.Entry, have *merkle.Attributes, by Author) *merkle.Entry {
	if !differs(synced, have) {
		return nil
	}
	e := &merkle.Entry{Kind: merkle.Tombstone}
	if have != nil {
		e.Attributes = *have
	}
	var seen merkle.Vector
	if synced != nil {
		seen = synced.Version.Vector
	}
	e.Version = merkle.Version{Vector: seen.With(by.Node, by.Stamp), Author: by.Node, Stamp: by.Stamp, Token: by.Token}
	if synced.Live() && merkle.SameContent(synced, e) {
		e.Version.Content = synced.Version.Origin()
	}
	if e.Version.Created = createdOf(synced); synced != nil && !synced.Live() && e.Kind == merkle.File {
		e.Version.Created = merkle.Creation{Component: e.Version.Origin()}
	}
	return e
}

// Extending marks e as a version that only adds to part, which a program was still writing.
func Extending(e, part *merkle.Entry) *merkle.Entry {
	v := e.Version
	v.Begun = cmp.Or(part.Version.Begun, part.MTime)
	return e.WithVersion(v)
}

// Extends reports whether part, which may be nil, is one of the unfinished versions that have led to e. A node that
// has missed all of those has the version from before them, which is none.
func Extends(e, part *merkle.Entry) bool {
	v := e.Version
	if v.Begun == 0 || !part.Live() || part.Version.Author != v.Author || part.Size >= e.Size {
		return false
	}
	return v.Begun <= part.MTime && part.MTime <= max(e.MTime, int64(v.Stamp)*1000) // the program may have backdated e
}

// Reassert returns a new version of the live entry e that changes nothing. It is concurrent with every version that e
// has not seen.
func Reassert(e *merkle.Entry, by Author) *merkle.Entry {
	return e.WithVersion(merkle.Version{
		Vector: e.Version.Vector.With(by.Node, by.Stamp), Author: by.Node, Stamp: by.Stamp, Token: by.Token,
		Content: e.Version.Origin(), Replaced: e.Version.Replaced, Created: e.Version.Created,
	})
}

// Moved returns the entry for e at the destination of a move. stood is the destination's previous entry, or nil; the
// result has seen both. The content counts as new at this path, because a version there that has seen the content's
// stamp need not have seen the content. Every node that knows the same e and stood derives the same bytes.
func Moved(e, stood *merkle.Entry, by Author) *merkle.Entry {
	var target merkle.Vector
	if stood != nil {
		target = stood.Version.Vector
	}
	moved := e.WithVersion(merkle.Version{
		Vector: e.Version.Vector.Join(target).With(by.Node, by.Stamp), Author: by.Node, Stamp: by.Stamp, Token: by.Token,
		Created: createdOf(stood),
	})
	return WithUncertainty(moved, merkle.Uncertainty{Gaps: gapsOfMove(e.Version.Vector, target, by)})
}

// MovedOver is Moved for a rename that peers receive as a new version of the destination. The source's stamps belong to
// another path, so the result does not claim to have seen them here. It only keeps the names of their nodes, with the
// least stamp, because those nodes may have the content.
func MovedOver(e, stood *merkle.Entry, by Author) *merkle.Entry {
	var authors merkle.Vector
	for _, c := range e.Version.Vector {
		authors = authors.With(c.Node, 1)
	}
	return Moved(e.WithVersion(merkle.Version{Vector: authors}), stood, by)
}

// differs reports whether have (nil if the path does not exist) differs from the synced version.
func differs(synced *merkle.Entry, have *merkle.Attributes) bool {
	if have == nil || !synced.Live() {
		return have != nil || synced.Live()
	}
	return !same(&synced.Attributes, have)
}

// same reports whether two sets of attributes are equal. For metadata that a node cannot read or set, it passes the
// synced value.
func same(a, b *merkle.Attributes) bool {
	return a.Kind == b.Kind && a.Mode == b.Mode && a.Size == b.Size && a.MTime == b.MTime && a.Target == b.Target &&
		a.Content == b.Content && a.Owner == b.Owner && a.Link == b.Link && merkle.SameXattrs(a.Xattrs, b.Xattrs)
}

// A Plan is the result of merging two versions of a path.
type Plan struct {
	// Entry is the path's new synced version, or nil if the current one stays.
	Entry *merkle.Entry
	// Copy, if not nil, becomes a conflict copy at CopyPath.
	Copy     *merkle.Entry
	CopyPath string
}

// Merge decides between the local synced version of a path and a peer's. Either may be nil, for an unknown path.
func Merge(path string, mine, theirs *merkle.Entry) Plan {
	switch {
	case theirs == nil:
		return Plan{}
	case mine == nil, Outranks(theirs, mine):
		return Plan{Entry: theirs}
	}
	switch order := theirs.Version.Vector.Compare(mine.Version.Vector); {
	case order == merkle.Same && theirs.Hash() == mine.Hash(), order == merkle.Before:
		return Plan{}
	case order == merkle.After && isLostTo(mine, theirs):
		return Plan{Entry: theirs, Copy: mine, CopyPath: ConflictPath(path, mine)}
	case order == merkle.After:
		return Plan{Entry: theirs}
	case order == merkle.Concurrent && yieldsAsEmpty(path, mine, theirs):
		return Plan{Entry: join(theirs, mine)}
	case order == merkle.Concurrent && yieldsAsEmpty(path, theirs, mine):
		return Plan{Entry: join(mine, theirs)}
	}
	winner, loser := mine, theirs
	if beats(theirs, mine) {
		winner, loser = theirs, mine
	}
	plan := Plan{Entry: join(winner, loser)}
	if plan.Entry.Hash() == mine.Hash() {
		plan.Entry = nil
	}
	if needsCopy(winner, loser) {
		plan.Copy, plan.CopyPath = loser, ConflictPath(path, loser)
	}
	return plan
}

// join returns the winner as a version that has seen the loser, too. It uses no new stamp, so all nodes get the same
// result.
func join(winner, loser *merkle.Entry) *merkle.Entry {
	v := winner.Version
	v.Vector = v.Vector.Join(loser.Version.Vector)
	if v.Vector.Equal(winner.Version.Vector) {
		return winner
	}
	if v.Begun = 0; v.Locked != 0 && !loser.Live() {
		v.Locked = merkle.LockedAndKept
	}
	return WithUncertainty(winner.WithVersion(v), joinUncertainties(winner.Version, loser.Version))
}

// needsCopy reports whether the loser has content that the winner neither has nor has seen. Equal content or a metadata
// change never needs a copy. Nor does a deletion, or a directory, whose contents have their own entries.
func needsCopy(winner, loser *merkle.Entry) bool {
	known := sawContent(winner, loser) && !sawContent(loser, winner)
	return loser.Live() && loser.Kind != merkle.Dir && !merkle.SameContent(winner, loser) && !known
}

// sawOperation reports whether a has seen the operation that created b. That can be true of concurrent versions: b may
// since have been joined with a third version, which gave it a greater vector, but nothing new.
func sawOperation(a, b *merkle.Entry) bool {
	return a.Version.Vector.Of(b.Version.Author) >= b.Version.Stamp
}

// sawContent reports whether a has seen b's content, ignoring later metadata changes.
func sawContent(a, b *merkle.Entry) bool {
	origin := b.Version.Origin()
	return a.Version.Vector.Of(origin.Node) >= origin.Stamp && !Missed(a, b)
}

// beats reports whether a wins against the concurrent version b. The criteria, in order: having seen the other; a
// change over a deletion; a directory over anything else, since its contents need it; then the greater token, having
// seen the other's content, and the greater mtime, author's stamp and node.
func beats(a, b *merkle.Entry) bool {
	return cmp.Or(
		compareBool(sawOperation(a, b), sawOperation(b, a)),
		compareBool(a.Live(), b.Live()),
		compareBool(a.IsDir(), b.IsDir()),
		a.Version.Token.Compare(b.Version.Token),
		compareBool(sawContent(a, b), sawContent(b, a)),
		cmp.Compare(a.MTime, b.MTime),
		cmp.Compare(a.Version.Stamp, b.Version.Stamp),
		bytes.Compare(a.Version.Author[:], b.Version.Author[:]),
		// One stamp with two contents: a faulty node; any fixed order will do.
		compareHash(a.ContentHash(), b.ContentHash()),
		compareHash(a.Hash(), b.Hash()),
	) > 0
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

func compareHash(a, b merkle.Hash) int { return bytes.Compare(a[:], b[:]) }

// MakeWay handles a live entry below a path whose synced version, obstacle, is not a directory. A live entry implies
// its parents, so the path becomes a directory with the attributes dir, and obstacle becomes a conflict copy. Several
// nodes may do this at once, because their directories have equal content.
func MakeWay(path string, obstacle *merkle.Entry, dir *merkle.Attributes, by Author) Plan {
	return Plan{
		Entry:    Publish(obstacle, dir, by),
		Copy:     obstacle,
		CopyPath: ConflictPath(path, obstacle),
	}
}

// Concurrent reports whether neither of two versions has seen the other.
func Concurrent(a, b *merkle.Entry) bool {
	return a.Version.Vector.Compare(b.Version.Vector) == merkle.Concurrent
}

// Forgotten reports whether a node that has no entry for path once had e, and deleted it so long ago that the tombstone
// was dropped. seen is what that node has seen without gaps, and holder is what the node that still has e has seen.
//
// Both seen and the horizon, up to which tombstones are dropped, must cover e. A new or restored node has seen little,
// so what it lacks does not count as deleted. But once a restored node has met a peer with the same tree, it claims all
// its own stamps, including the lost ones. So holder must not cover the horizon: if it did, that node would know of the
// deletion.
//
// A conflict copy (IsCopy) has no stamp of its own, so a node may have seen its version and not know the copy yet. It
// counts only if dirGone says that the node has also deleted its directory, and so that version under either name.
func Forgotten(path string, e *merkle.Entry, dirGone bool, holder, seen, horizon merkle.Vector) bool {
	v := e.Version.Vector
	return len(v) > 0 && seen.Covers(v) && horizon.Covers(v) && !holder.Covers(horizon) && (dirGone || !IsCopy(path, e))
}

// Counted reports whether the horizon can speak for a node that has e. reported is what the members know that node to
// have seen, which is never below a horizon that was computed with it. It is below one of nodes that did not know it
// yet, as after a backup from before they met: the author of e may then have lost it, and not deleted it.
func Counted(e *merkle.Entry, reported, horizon merkle.Vector) bool {
	for _, c := range e.Version.Vector {
		if reported.Of(c.Node) < horizon.Of(c.Node) {
			return false
		}
	}
	return true
}

// OwnCopyPath returns the name for a conflict copy of a file that never was a version. No version may have the
// stamp: its conflict copy would get the same name.
func OwnCopyPath(path string, self merkle.NodeID, stamp merkle.Stamp) string {
	return ConflictPath(path, &merkle.Entry{Version: merkle.Version{Author: self, Stamp: stamp}})
}

// MarkReplaced returns the new version e of a file with Version.Replaced set. synced is the previous version, and other
// says that e is a different file, not an edit of it. An earlier replacement is passed on until every member has seen
// it.
func MarkReplaced(e, synced *merkle.Entry, other bool, horizon merkle.Vector) *merkle.Entry {
	if e == nil || e.Kind != merkle.File || synced == nil {
		return e
	}
	v := e.Version
	switch last := synced.Version.Replaced; {
	case other || synced.Kind != merkle.File:
		v.Replaced = merkle.Component{Node: v.Author, Stamp: v.Stamp}
	case horizon.Of(last.Node) < last.Stamp:
		v.Replaced = last
	default:
		return e
	}
	return e.WithVersion(v)
}

// EditsInPlace reports whether the version e is the same file as synced, with different content.
func EditsInPlace(synced, e *merkle.Entry) bool {
	last := e.Version.Replaced
	return synced.Live() && synced.Kind == merkle.File && e.Kind == merkle.File && synced.Version.Vector.Of(last.Node) >= last.Stamp
}

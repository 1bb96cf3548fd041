package replica

import (
	"resonate/internal/engine/state/lostversions"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file makes new versions. Each takes the same steps:
//
//  1. begin issues a stamp, and returns an operation.
//  2. Package reconcile computes the new entry.
//  3. operation.version adds the gaps. These name the earlier stamps of this node that the entry must not claim to
//     have seen, because a crash or a restored backup may have lost their versions (package lostversions).
//  4. operation.commit puts the entry into the tree, and announces it.

// An operation makes all versions of one edit, move or batch under one stamp. It is usually this node's own. It can
// also be a peer's move or recursive deletion, whose versions this node derives.
type operation struct {
	ld *ledger
	by reconcile.Author

	// silent is true if commit is not to announce and audit each version, because a treeOp does that for all.
	silent bool
	locked bool // a user or a program of this node has locked the file
}

// begin starts an operation of this node under the lock that has the token. The zero token means no lock.
func (ld *ledger) begin(token merkle.Token) (operation, error) {
	stamp, err := ld.catalog.Stamps.Next()
	if err != nil {
		return operation{}, err
	}
	by := ld.lostVersions.Author(stamp, ld.catalog.Horizon())
	by.Token = token
	return operation{ld: ld, by: by}, nil
}

// beginMove starts an operation of this node that moves the subtree at from, under the lock that has the token.
func (ld *ledger) beginMove(from string, token merkle.Token) (operation, error) {
	o, err := ld.begin(token)
	if ld.catalog.IsBehind() {
		o.by.Behind = reconcile.Behind(ld.tree, from, ld.self, ld.catalog.Seen())
	}
	return o, err
}

// version returns e with its gaps, the earlier stamps that it must not claim to have seen, and with the flag Locked if
// the operation has it. e may be nil. It must be called before e is written to an intent.
func (o operation) version(e *merkle.Entry, from lostversions.Source) *merkle.Entry {
	if o.locked && e.Live() {
		v := e.Version
		v.Locked = merkle.Locked
		e = e.WithVersion(v)
	}
	return o.ld.lostVersions.WithGaps(e, o.by, from, o.ld.catalog.Horizon())
}

// after returns the new entry e with its gaps and its flag Locked, given that e derives only from old, the version that
// it replaces.
func (o operation) after(old, e *merkle.Entry) *merkle.Entry {
	return o.version(e, lostversions.Source{Old: old})
}

// deletion returns the version that deletes old.
func (o operation) deletion(old *merkle.Entry) *merkle.Entry {
	return o.after(old, reconcile.Publish(old, nil, o.by))
}

// prepareParents returns the plan that turns path into a directory, and the file obstacle that is there into a conflict
// copy: see reconcile.MakeWay. The directory is a version of this operation.
func (o operation) prepareParents(path string, obstacle *merkle.Entry, dir *merkle.Attributes) reconcile.Plan {
	plan := reconcile.MakeWay(path, obstacle, dir, o.by)
	plan.Entry = o.after(obstacle, plan.Entry)
	return plan
}

// A newVersion is a version that operation.commit is to put into the tree. Its entry must come from operation.version,
// and the disk and the record of the path must already match it.
type newVersion struct {
	path   string
	entry  *merkle.Entry
	base   *merkle.Entry // the replaced version, if a later merge may start from it
	merged *merkle.Entry // the peer's version whose text it includes, or nil
	joint  *merkle.Entry // see reconcile.Joint; may be nil
	data   []byte        // the content of a small file, or nil
}

// commit makes v the synced version of its path, keeps its merge bases, and audits it. Unless the operation is silent,
// setSynced queues the announcement, which sessions.EndTurn sends. The index is written later in the turn, or in a
// later one.
func (o operation) commit(v newVersion) {
	ld := o.ld
	o.entered()
	ld.onOwnVersion(v)
	ld.bases.NoteReplaced(v.path, v.base, v.entry)
	ld.bases.NoteBase(v.path, v.joint) // first, so that it is dropped before the next base, which is needed more often
	ld.bases.NoteReplaced(v.path, v.merged, v.entry)
	ld.bases.Keep(v.path, v.entry.Content, v.data)
	if o.silent {
		ld.setSyncedSilently(v.path, v.entry)
		return
	}
	ld.setSynced(v.path, v.entry, nil)
	if v.merged != nil {
		ld.audit.Merged(v.path, v.entry, v.merged)
	} else {
		ld.audit.Published(v.path, v.entry)
	}
	ld.sessions.Inline.Put(v.path, v.data)
	ld.log.Debug("published", "path", v.path, "kind", v.entry.Kind.String())
}

// entered records that the operation's stamp is now in the tree, so that this node may claim to have seen it. commit
// calls it. It must be called directly if the versions enter in another way: in a bundle, with a moved subtree, or
// through the applier.
func (o operation) entered() { o.ld.catalog.Stamped(o.by) }

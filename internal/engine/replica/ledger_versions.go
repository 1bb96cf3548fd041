package replica

import (
	"resonate/internal/engine/state/lostversions"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// Every new version takes the same three steps: begin issues the stamp, version adds the gaps, and commit enters the
// result. Package reconcile computes the entries in between.

// An operation makes versions under one stamp: those of an edit, a move or a batch. It is this node's, or a peer's move
// or recursive deletion, whose versions this node derives.
type operation struct {
	ld *ledger
	by reconcile.Author

	silent bool // a treeOp announces and audits its versions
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

// beginMove is begin for a move of the subtree at from.
func (ld *ledger) beginMove(from string, token merkle.Token) (operation, error) {
	o, err := ld.begin(token)
	if ld.catalog.IsBehind() {
		o.by.Behind = reconcile.Behind(ld.tree, from, ld.self, ld.catalog.Seen())
	}
	return o, err
}

// version completes e, which may be nil, with its gaps and its flag Locked. Call it before e is written to an intent.
func (o operation) version(e *merkle.Entry, from lostversions.Source) *merkle.Entry {
	if o.locked && e.Live() {
		v := e.Version
		v.Locked = merkle.Locked
		e = e.WithVersion(v)
	}
	return o.ld.lostVersions.WithGaps(e, o.by, from, o.ld.catalog.Horizon())
}

// after is version for an entry that depends only on old, the version that it replaces.
func (o operation) after(old, e *merkle.Entry) *merkle.Entry {
	return o.version(e, lostversions.Source{Old: old})
}

// deletion returns the version that deletes old.
func (o operation) deletion(old *merkle.Entry) *merkle.Entry {
	return o.after(old, reconcile.Publish(old, nil, o.by))
}

// prepareParents is reconcile.MakeWay, with the directory as a version of the operation.
func (o operation) prepareParents(path string, obstacle *merkle.Entry, dir *merkle.Attributes) reconcile.Plan {
	plan := reconcile.MakeWay(path, obstacle, dir, o.by)
	plan.Entry = o.after(obstacle, plan.Entry)
	return plan
}

// A newVersion is a result of operation.version whose path is ready: the disk and the record agree with it.
type newVersion struct {
	path   string
	entry  *merkle.Entry
	base   *merkle.Entry // the replaced version, if a later merge may start from it
	merged *merkle.Entry // the peer's version whose text it includes, or nil
	joint  *merkle.Entry // see reconcile.Joint; may be nil
	data   []byte        // the content of a small file, or nil
}

// commit makes v the synced version of its path, keeps its merge bases, and audits and announces it.
func (o operation) commit(v newVersion) {
	ld := o.ld
	o.entered()
	ld.onOwnVersion(v)
	ld.bases.NoteReplaced(v.path, v.base, v.entry)
	ld.bases.NoteBase(v.path, v.joint) // before the next, which is needed more often and is to be dropped later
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

// entered notes that the operation's versions enter the tree in this turn. It takes the place of commit for those that
// enter as a peer's would: in a bundle, with a moved subtree, or by way of apply.
func (o operation) entered() { o.ld.catalog.Stamped(o.by) }

package replica

import (
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/state/lineage"
)

// Every new version takes the same three steps: begin issues the stamp, version adds the gaps, and commit enters the
// result. Package reconcile computes the entries in between.

// An operation makes versions under one stamp: those of an edit, a move or a batch. It is this node's, or a peer's move
// or recursive deletion, whose versions this node derives.
type operation struct {
	r  *Replica
	by reconcile.Author

	silent bool // a treeOp announces and audits its versions
	locked bool // a user or a program of this node has locked the file
}

// begin starts an operation of this node under the lock that has the token. The zero token means no lock.
func (r *Replica) begin(token merkle.Token) (operation, error) {
	stamp, err := r.catalog.Stamps.Next()
	if err != nil {
		return operation{}, err
	}
	by := r.lineage.Author(stamp, r.catalog.Horizon())
	by.Token = token
	return operation{r: r, by: by}, nil
}

// beginMove is begin for a move of the subtree at from.
func (r *Replica) beginMove(from string, token merkle.Token) (operation, error) {
	o, err := r.begin(token)
	if r.catalog.IsBehind() {
		o.by.Behind = reconcile.Behind(r.tree, from, r.self, r.catalog.Seen())
	}
	return o, err
}

// version completes e, which may be nil, with its gaps and its lock mark. Call it before e is written to an intent.
func (o operation) version(e *merkle.Entry, from lineage.Source) *merkle.Entry {
	if o.locked && e.Live() {
		v := e.Version
		v.Locked = merkle.Locked
		e = e.WithVersion(v)
	}
	return o.r.lineage.Mark(e, o.by, from, o.r.catalog.Horizon())
}

// after is version for an entry that depends only on old, the version that it replaces.
func (o operation) after(old, e *merkle.Entry) *merkle.Entry {
	return o.version(e, lineage.Source{Old: old})
}

// deletion returns the version that deletes old.
func (o operation) deletion(old *merkle.Entry) *merkle.Entry {
	return o.after(old, reconcile.Publish(old, nil, o.by))
}

// makeWay is reconcile.MakeWay, with the directory as a version of the operation.
func (o operation) makeWay(path string, obstacle *merkle.Entry, dir *merkle.Attributes) reconcile.Plan {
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
	r := o.r
	o.entered()
	r.onOwnVersion(v)
	r.bases.NoteReplaced(v.path, v.base, v.entry)
	r.bases.NoteBase(v.path, v.joint) // before the next, which is needed more often and is to be dropped later
	r.bases.NoteReplaced(v.path, v.merged, v.entry)
	r.bases.Keep(v.path, v.entry.Content, v.data)
	if o.silent {
		r.setSyncedSilently(v.path, v.entry)
		return
	}
	r.setSynced(v.path, v.entry, nil)
	if v.merged != nil {
		r.audit.Merged(v.path, v.entry, v.merged)
	} else {
		r.audit.Published(v.path, v.entry)
	}
	r.sessions.Inline.Put(v.path, v.data)
	r.log.Debug("published", "path", v.path, "kind", v.entry.Kind.String())
}

// entered notes that the operation's versions enter the tree in this turn. It takes the place of commit for those that
// enter as a peer's would: in a bundle, with a moved subtree, or by way of apply.
func (o operation) entered() { o.r.catalog.Stamped(o.by) }

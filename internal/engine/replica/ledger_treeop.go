package replica

import (
	"resonate/internal/engine/peers/session"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/syncproto"
)

// This file has the type for moving or deleting a whole subtree in one message, instead of one announcement for each
// entry. The publisher sends these operations, and the receiver repeats them.

// A treeOp is a move or a recursive deletion of a subtree. A peer that has the same subtree derives the new versions by
// itself. Any other peer asks for the single entries.
type treeOp struct {
	from, to     string      // to is "" for a deletion
	state, stood merkle.Hash // the hashes of the subtrees at from and at to, before the operation
	by           reconcile.Author
	entries      int           // the number of live entries that it affected, once it is done
	seq          uint64        // for a peer's operation: the number to acknowledge
	flushed      *index.Intent // for a peer's operation: its intent, if that is already durable

	horizon   *merkle.Vector      // what the mover knew all members to have seen; nil: not known
	rescanned bool                // the watcher will ask for a scan of the target, and not report each file
	noted     bool                // it is a move that leaves a reconcile.MoveNote in the tree
	succeeded bool                // a new entry has taken over the moved directory's old name: see package moves
	edited    bool                // an edit of the moved file is published with it
	note      *reconcile.MoveNote // nil: not known yet, and the source is as its mover had it
	carried   []reconcile.NewPath // once it is done: the moved changes that the mover had not seen, by old name
}

// setUncertain copies from a message that the operation's author may have lost versions in a crash: see
// reconcile.Uncertainty. u is nil if the message does not say so.
func (op *treeOp) setUncertain(u *syncproto.Uncertain) {
	if u != nil {
		op.state, op.by.Uncertain = u.State, reconcile.Uncertainty{Since: u.Since, First: u.First}
	}
}

// tops returns the paths at and below which an operation changes the folder.
func (o *treeOp) tops() []string {
	if o.to == "" {
		return []string{o.from}
	}
	return []string{o.from, o.to}
}

// deletesInGit reports whether op is a recursive deletion in a git directory. Each file then needs its own decision.
func (op *treeOp) deletesInGit() bool {
	u, _ := appfiles.InRepository(op.from)
	return u.Kind == appfiles.Git && op.to == ""
}

// movesInGit reports whether op is a move to a file that has to wait for git objects, such as a ref.
func (op *treeOp) movesInGit() bool { return isGitPointer(op.to) }

// author returns the author of an operation that p has sent. A zero node means p itself.
func author(p *peer, node merkle.NodeID, stamp merkle.Stamp, token merkle.Token) reconcile.Author {
	if node.IsZero() {
		node = p.ID
	}
	return reconcile.Author{Node: node, Stamp: stamp, Token: token}
}

// isGitPointer reports whether path is a file of git that refers to objects, such as a ref.
func isGitPointer(path string) bool {
	_, role := appfiles.InRepository(path)
	return role == appfiles.Pointer
}

// announceTreeOp sends an operation to all peers but the one that it came from.
func (ld *ledger) announceTreeOp(op *treeOp, from *peer) {
	ld.sessions.AnnounceOperation(&session.Operation{
		From: op.from, To: op.to, State: op.state, Replaced: op.stood, By: op.by, Noted: op.noted, Horizon: op.horizon,
		Succeeded: op.succeeded,
	}, from)
}

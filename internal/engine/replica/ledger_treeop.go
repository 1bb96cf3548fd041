package replica

import (
	"resonate/internal/engine/peers/session"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/syncproto"
)

// A treeOp is a move or a recursive deletion of a subtree. It is sent as one message. A peer with the same subtree
// derives the result from that. Any other peer asks for the single entries.
type treeOp struct {
	from, to     string      // to "": deleted
	state, stood merkle.Hash // of the subtrees at from and to, before it
	by           reconcile.Author
	entries      int           // the number of live entries that it affected, once it is done
	seq          uint64        // of a peer's operation: the number to acknowledge
	flushed      *index.Intent // of a peer's operation: its intent, if that is durable already

	horizon   *merkle.Vector      // the mover's; nil: not known
	rescanned bool                // the watcher will ask for a scan of the target, and not report each file
	noted     bool                // it is a move that leaves a note
	succeeded bool                // something has taken over the old name of its directory: see package moves
	edited    bool                // an edit of its file is published with it
	note      *reconcile.MoveNote // nil: not known yet, and the source is as the mover had it
	carried   []reconcile.NewPath // once it is done: the changes that the mover had not seen, at their old names
}

// setUncertain takes the uncertainty of the author from a message. u is nil if the message has none.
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

// author returns the author of an operation that p has sent.
func author(p *peer, node merkle.NodeID, stamp merkle.Stamp, token merkle.Token) reconcile.Author {
	if node.IsZero() {
		node = p.ID
	}
	return reconcile.Author{Node: node, Stamp: stamp, Token: token}
}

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

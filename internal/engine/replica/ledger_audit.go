package replica

import (
	"resonate/internal/control"
	"resonate/internal/engine/state/auditlog"
	"resonate/internal/folder/audit"
	"resonate/merkle"
)

// This file writes the audit records and events that several parts share. replica_audit.go lets callers read them.

// emitHeld sends the event that the local change at path is held back from publishing. The changes of a burst share one
// event instead.
func (ld *ledger) emitHeld(path string) {
	ld.audit.Emit(control.Event{Kind: control.EventHeld, Path: path, Cause: ld.describe(ld.at(path).held).Cause})
}

// auditIncoming records that the incoming version in has resulted in the entry e. It must be called before e enters the
// tree, because it reads the old entry there.
func (ld *ledger) auditIncoming(in *incoming, e *merkle.Entry) {
	mine, from := ld.tree.Get(in.path), in.announcer()
	ld.audit.Synced(in.path, mine, in.theirs, e, idOf(from), ld.missedBefore(mine, in.theirs, from))
}

// auditTreeOp records a finished move or deletion of a subtree. from is the peer that sent it, or nil for this node's
// own.
func (ld *ledger) auditTreeOp(op *treeOp, from *peer) {
	rec := audit.Record{
		Kind: audit.Published, Path: op.from, What: merkle.Tombstone, Count: uint64(op.entries),
		Author: op.by.Node, Stamp: op.by.Stamp, Token: op.by.Token,
	}
	if op.to != "" {
		rec.Path, rec.Other = op.to, op.from
		if e := ld.tree.Get(op.to); e != nil {
			rec.What = e.Kind
		}
	}
	if from != nil {
		rec.Kind, rec.Peer = audit.Applied, from.ID
	}
	ld.audit.Add(rec)
}

// noteConflict records that a peer's version conflicted with this node's, and that loser is kept at copyPath.
func (ld *ledger) noteConflict(in *incoming, copyPath string, loser *merkle.Entry) {
	ld.bases.NoteConflict(copyPath, in.path, loser)
	rec := auditlog.RecordOf(audit.Conflict, in.path, loser)
	rec.Other, rec.Peer = copyPath, idOf(in.announcer())
	ld.log.Info("conflict: both versions are kept", "path", in.path, "copy", copyPath)
	ld.audit.Add(rec)
}

// idOf returns the ID of a peer, or zero for nil.
func idOf(p *peer) merkle.NodeID {
	if p == nil {
		return merkle.NodeID{}
	}
	return p.ID
}

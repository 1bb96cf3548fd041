package replica

import (
	"context"
	"path/filepath"
	"time"

	"resonate/audit"
	"resonate/control"
	"resonate/folder"
	"resonate/members"
	"resonate/merkle"
	"resonate/reconcile"
)

// The loop records its changes to the tree in the audit, and sends them to event listeners. It waits for neither. Each
// group commit writes the audit before the index, so that after a kill the audit has all that the index has. A slow
// listener loses events.
//
// A record names both the peer that sent a version and the author that the version states. Entries are not signed, so
// any member can name any other as author. If a version names this node, the record adds what this node knows of it
// (claim).

// auditing is the loop's state of the audit and of events.
type auditing struct {
	audit   *audit.Log // nil: none is kept
	feed    control.Feed
	due     time.Time // when it is to be written at the latest; zero: nothing waits
	writing bool
}

const (
	auditDelay = time.Second // how long records wait for a group commit
	auditMany  = 4096        // how many records may wait for one
	auditRetry = 5 * time.Second
)

// auditPath is the path under which problems with the audit are reported.
const auditPath = folder.StateDir + "/audit"

// auditDir returns the audit's directory in a node's state directory.
func auditDir(state string) string { return filepath.Join(state, "audit") }

// openAudit starts the audit. A fault in its files shows at the first write, and stops nothing else.
func (r *Replica) openAudit() {
	r.audit = &audit.Log{Dir: auditDir(r.folder.State)}
	r.note(audit.Record{Kind: audit.Started, Cause: r.o.Version})
}

// note adds a record to the audit, and sends it as an event.
func (r *Replica) note(rec audit.Record) {
	if r.audit == nil {
		return
	}
	rec = r.keepRecord(rec)
	if r.feed.Heard() {
		r.feed.Tell(eventOf(rec, r.self, r.nameKnown))
	}
}

// keepRecord adds a record, and returns it as it stands in the audit.
func (r *Replica) keepRecord(rec audit.Record) audit.Record {
	if r.audit == nil {
		return rec
	}
	rec.Time = time.Now()
	if rec.Peer.IsZero() && rec.Author == r.self {
		rec.Author = merkle.NodeID{} // that goes without saying
	}
	r.audit.Add(rec)
	if r.auditing.due.IsZero() {
		r.auditing.due = rec.Time.Add(auditDelay)
	}
	return rec
}

// tellEvent sends an event that is not kept in the audit.
func (r *Replica) tellEvent(e control.Event) {
	if r.feed.Heard() {
		e.Time = time.Now()
		r.feed.Tell(e)
	}
}

// notePublished notes that a change of this node's own became what is agreed at path.
func (r *Replica) notePublished(path string, e *merkle.Entry) {
	rec := recordOf(path, e)
	rec.Kind = audit.Published
	r.note(rec)
}

// noteTaken records that e, which followed from an incoming version, becomes agreed. The caller must not have changed
// the tree yet.
func (r *Replica) noteTaken(in *incoming, e *merkle.Entry) {
	r.noteAgreed(in.path, r.tree.Get(in.path), in.theirs, e, in.teller())
}

// noteAgreed records that e follows from mine and theirs, which a peer has told. mine and from may be nil.
func (r *Replica) noteAgreed(path string, mine, theirs, e *merkle.Entry, from *peer) {
	if r.audit == nil {
		return
	}
	rec := recordOf(path, e)
	rec.Kind = audit.Applied
	if from != nil {
		rec.Peer = from.id
	}
	switch made := !sameOperation(e, theirs) && !sameOperation(e, mine); {
	case made || from == nil && e.Version.Author == r.self: // this node made e in response
		rec.Kind = audit.Published
	case from != nil:
		rec.Claim = r.claim(path, mine, e)
	}
	if rec.Claim == audit.Disowned {
		r.log.Warn("a peer hands on a version as this node's that it never made: that peer, or who told it, is wrong or lies",
			"path", path, "peer", from.id.Short(), "stamp", e.Version.Stamp)
	}
	r.note(rec)
}

// sameOperation tells whether two entries came to be by the same operation.
func sameOperation(a, b *merkle.Entry) bool {
	return a != nil && b != nil && a.Version.Author == b.Version.Author && a.Version.Stamp == b.Version.Stamp
}

// recordOf returns the audit record of a version, without its Kind.
func recordOf(path string, e *merkle.Entry) audit.Record {
	return audit.Record{
		Path: path, What: e.Kind, Content: audit.ContentHash(e.Content[:len(audit.ContentHash{})]),
		Author: e.Version.Author, Stamp: e.Version.Stamp, Token: e.Version.Token,
	}
}

// teller returns the first peer that announced an incoming version, or nil.
func (in *incoming) teller() *peer {
	if len(in.from) == 0 {
		return in.forgottenBy
	}
	return in.from[0]
}

// claim returns what this node knows of a peer's version that names it as author or origin. mine is the agreed entry.
func (r *Replica) claim(path string, mine, e *merkle.Entry) audit.Claim {
	v := e.Version
	if sameOperation(mine, e) && mine.ContentHash() == e.ContentHash() {
		return audit.NoClaim // the very version that is here, joined with another
	}
	claim := audit.NoClaim
	for _, op := range []merkle.Component{{Node: v.Author, Stamp: v.Stamp}, v.Origin()} {
		if op.Node != r.self {
			continue
		}
		yes, perhaps := r.catalog.Stamps.Issued(op.Stamp)
		switch {
		case !yes && !perhaps:
			return audit.Disowned
		case !yes:
			claim = audit.Earlier
		}
	}
	// A version that this run published stays in the tree until a newer one replaces it. Any other is not this node's.
	if yes, _ := r.catalog.Stamps.Issued(v.Stamp); v.Author != r.self || !yes || reconcile.IsCopy(path, e) {
		return claim
	}
	if mine == nil && r.catalog.Horizon().Covers(v.Vector) { // deleted so long ago that it is not known any more
		return claim
	}
	if mine == nil || mine.Version.Vector.Of(r.self) < v.Stamp || sameOperation(mine, e) {
		return audit.Disowned
	}
	return claim
}

// noteOperation records a finished move or removal of a subtree, by this node or from a peer.
func (r *Replica) noteOperation(op *operation, from *peer) {
	rec := audit.Record{
		Kind: audit.Published, Path: op.from, What: merkle.Tombstone, Count: uint64(op.entries),
		Author: op.by.Node, Stamp: op.by.Stamp, Token: op.by.Token,
	}
	if op.to != "" {
		rec.Path, rec.Other = op.to, op.from
		if e := r.tree.Get(op.to); e != nil {
			rec.What = e.Kind
		}
	}
	if from != nil {
		rec.Kind, rec.Peer = audit.Applied, from.id
	}
	r.note(rec)
}

// noteConflict records that a peer's version conflicted with this node's, and that loser is kept at copyPath.
func (r *Replica) noteConflict(in *incoming, copyPath string, loser *merkle.Entry) {
	r.noteBase(copyPath, in.path, loser)
	rec := recordOf(in.path, loser)
	rec.Kind, rec.Other = audit.Conflict, copyPath
	if from := in.teller(); from != nil {
		rec.Peer = from.id
	}
	r.log.Info("conflict: both are kept", "path", in.path, "copy", copyPath)
	r.note(rec)
}

// noteRecovered notes a change that was in place before a crash.
func (r *Replica) noteRecovered(path, from string, e *merkle.Entry) {
	rec := recordOf(path, e)
	rec.Kind, rec.Other = audit.Recovered, from
	r.note(rec)
}

// noteBehind records that a peer claims to have seen a later stamp of this node than this node knows.
func (r *Replica) noteBehind(p *peer, stamp merkle.Stamp) {
	r.log.Warn("a peer knows a later state of this node than it does itself: was its state restored from a backup? It continues above it", "peer", p.id.Short())
	r.note(audit.Record{Kind: audit.Behind, Peer: p.id, Author: r.self, Stamp: stamp})
}

// tellHeld sends the event for a change that is held by itself, not as part of a burst.
func (r *Replica) tellHeld(path string) {
	r.tellEvent(control.Event{Kind: control.EventHeld, Path: path, Cause: r.at(path).held.item(path).Cause})
}

// writeAuditWhenDue writes the records that no group commit has written in time.
func (r *Replica) writeAuditWhenDue(now time.Time) {
	a := &r.auditing
	if a.writing || a.due.IsZero() {
		return
	}
	if wait := a.due.Sub(now); wait > 0 && a.audit.Waiting() < auditMany {
		r.loop.WakeIn(wait)
		return
	}
	a.due, a.writing = time.Time{}, true
	r.loop.Go(func() {
		err := r.writeAudit()
		r.loop.Post(func() { r.auditWritten(err) })
	})
}

// writeAudit writes what was noted so far. It may be called from any goroutine.
func (r *Replica) writeAudit() error {
	if err := r.root.At("commit.audit"); err != nil {
		return err
	}
	return r.audit.Flush()
}

// auditWritten goes on after the audit was written, or could not be.
func (r *Replica) auditWritten(err error) {
	r.auditing.writing = false
	if err == nil {
		r.problem(auditPath, "", "")
		return
	}
	r.problem(auditPath, "the audit has gaps if this goes on: "+err.Error(), "free space, or make the state directory "+r.folder.State+" writable; all else goes on meanwhile")
	r.auditing.due = time.Now().Add(auditRetry)
}

// nameKnown returns what a member is called, as far as it is known here.
func (r *Replica) nameKnown(n merkle.NodeID) string {
	if name := r.nameOf(n); name != "" {
		return name
	}
	m, _ := r.cluster.Member(members.ID(n))
	return m.Name
}

// nodeName returns a node as events name it.
func (r *Replica) nodeName(n merkle.NodeID) *control.NodeName {
	return &control.NodeName{ID: n.String(), Name: r.nameKnown(n)}
}

// Events implements control.Daemon.
func (r *Replica) Events(ctx context.Context, report func(control.Event) error) error {
	if r.locks != nil {
		defer r.locks.Listen(ctx)()
	}
	return r.feed.Listen(ctx, report)
}

// Audit implements control.Daemon.
func (r *Replica) Audit(ctx context.Context) (control.AuditPlace, error) {
	if err := r.loop.Do(ctx, func() {}); err != nil { // what was done up to now is noted
		return control.AuditPlace{}, err
	}
	p := control.AuditPlace{State: r.folder.State}
	if err := r.writeAudit(); err != nil {
		p.Unwritten, p.Cause = r.audit.Waiting(), err.Error()
	}
	return p, nil
}

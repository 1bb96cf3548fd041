package replica

import (
	"context"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/state/auditlog"
	"resonate/internal/folder/audit"
	"resonate/merkle"
)

// This file lets callers read the audit log and listen to events. Package auditlog keeps both, and ledger_audit.go
// writes the records.

// Events implements control.Daemon.
func (r *Replica) Events(ctx context.Context, report func(control.Event) error) error {
	if r.locks != nil {
		defer r.locks.Listen(ctx)()
	}
	return r.audit.Listen(ctx, report)
}

// Changes is like Events, but does not subscribe to the events of other nodes' locks, which would cost messages.
func (r *Replica) Changes(ctx context.Context, report func(control.Event) error) error {
	return r.audit.Listen(ctx, report)
}

// AppliedChanges is like Changes, but reports only the changes that come from peers.
func (r *Replica) AppliedChanges(ctx context.Context, report func(control.Event) error) error {
	return r.audit.ListenToApplied(ctx, report)
}

// Audit implements control.Daemon.
func (r *Replica) Audit(ctx context.Context) (control.AuditPlace, error) { return r.audit.Place(ctx) }

// An auditHost implements auditlog.Host.
type auditHost struct{ r *Replica }

func (h auditHost) NodeName(n merkle.NodeID) string { return h.r.sessions.MemberName(n) }

// An AuditQuery selects audit records.
type AuditQuery struct {
	Path  string    // records of this path, of paths below it, and of whole directories above it; "": all
	Since time.Time // zero: from the beginning
}

// An AuditVerdict is the result of verifying the audit's hash chain.
type AuditVerdict = audit.Verdict

// ReadAudit calls each for the audit records in a node's state directory that q selects, oldest first, and verifies
// their hash chain. A break in the chain is noted in the verdict, and does not stop the reading. The node may be
// running.
func ReadAudit(state string, q AuditQuery, each func(control.Audited) error) (AuditVerdict, error) {
	return auditlog.Read(state, q.Path, q.Since, each)
}

// ReadAuditBackward is ReadAudit with the newest record first. It reads only what it reports, and so does not verify
// the chain. each may return fs.SkipAll to end it.
func ReadAuditBackward(state string, q AuditQuery, each func(control.Audited) error) error {
	return auditlog.ReadBackward(state, q.Path, q.Since, each)
}

package replica

import (
	"context"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/state/auditlog"
	"resonate/internal/folder/audit"
	"resonate/merkle"
)

// This file connects package auditlog to the replica. ledger_audit.go makes the records.

// Events implements control.Daemon.
func (r *Replica) Events(ctx context.Context, report func(control.Event) error) error {
	if r.locks != nil {
		defer r.locks.Listen(ctx)()
	}
	return r.audit.Listen(ctx, report)
}

// Changes is Events for a listener that needs no news of other nodes' locks, which would cost messages.
func (r *Replica) Changes(ctx context.Context, report func(control.Event) error) error {
	return r.audit.Listen(ctx, report)
}

// Audit implements control.Daemon.
func (r *Replica) Audit(ctx context.Context) (control.AuditPlace, error) { return r.audit.Place(ctx) }

// A auditHost is a replica as package auditlog needs it.
type auditHost struct{ r *Replica }

func (h auditHost) NodeName(n merkle.NodeID) string { return h.r.sessions.MemberName(n) }

// An AuditQuery selects audit records.
type AuditQuery struct {
	Path  string    // records of this path, of paths below it, and of whole directories above it; "": all
	Since time.Time // zero: from the beginning
}

// An AuditVerdict is the result of verifying the audit's hash chain.
type AuditVerdict = audit.Verdict

// ReadAudit calls each with the audit records in a node's state directory, in order, and verifies their chain. The node
// may be running. ReadAudit notes a break in the verdict, and goes on.
func ReadAudit(state string, q AuditQuery, each func(control.Audited) error) (AuditVerdict, error) {
	return auditlog.Read(state, q.Path, q.Since, each)
}

// ReadAuditBackward is ReadAudit with the newest record first. It reads only what it reports, and so does not verify
// the chain. each may return fs.SkipAll to end it.
func ReadAuditBackward(state string, q AuditQuery, each func(control.Audited) error) error {
	return auditlog.ReadBackward(state, q.Path, q.Since, each)
}

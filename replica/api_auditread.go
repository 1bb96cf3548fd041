package replica

import (
	"time"

	"resonate/audit"
	"resonate/control"
	"resonate/replica/internal/journal"
)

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
	return journal.Read(state, q.Path, q.Since, each)
}

package control

import "strings"

// The Problem of a file whose download waits on a metered connection.
const (
	MeteredCause  = "large downloads wait while the connection is metered"
	MeteredRemedy = "to fetch them now: resonate config set -machine metered=false"
)

// IsMetered reports whether the field Blocked of a Status or a Peer says that only such downloads are left.
func IsMetered(blocked string) bool { return strings.Contains(blocked, MeteredCause) }

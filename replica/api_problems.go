package replica

import (
	"resonate/replica/internal/core/state/problems"
	"resonate/replica/internal/inspect/check"
	"resonate/replica/internal/lock/permits"
)

// The owners of the problems that this package reports. The packages below it have their own.
const (
	syncOwner    problems.Owner = "sync"    // a path cannot be published or applied
	readOwner    problems.Owner = "read"    // a path cannot be read or listed
	openOwner    problems.Owner = "open"    // a file cannot be read while another program uses it
	rulesOwner   problems.Owner = "rules"   // a rule file cannot be used
	indexOwner   problems.Owner = "index"   // commits fail
	stampsOwner  problems.Owner = "stamps"  // no stamp can be reserved
	historyOwner problems.Owner = "history" // displaced files cannot be archived
	markerOwner  problems.Owner = "marker"  // the folder's marker cannot be written
	clashOwner   problems.Owner = "clash"   // see catalog.Clash
)

// problem reports why a path cannot be synced. An empty cause says that the path was examined again, and clears that.
// It also clears a wait for another node's lock, which a change that is still there reports again.
func (r *Replica) problem(path, cause, remedy string) {
	switch {
	case cause != "":
		r.replaceProblem(syncOwner, path, cause, remedy)
	case r.at(path).is(troubled):
		for _, owner := range attemptOwners {
			r.problems.Clear(owner, path)
		}
		r.problems.Clear(permits.Owner, path)
	}
}

// attemptOwners say why the last attempt to sync a path has failed. A path has the problem of at most one of them.
var attemptOwners = [...]problems.Owner{syncOwner, readOwner, openOwner}

// replaceProblem reports the problem of one of attemptOwners.
func (r *Replica) replaceProblem(owner problems.Owner, path, cause, remedy string) {
	r.problems.Report(owner, path, cause, remedy)
	for _, other := range attemptOwners {
		if other != owner {
			r.problems.Clear(other, path)
		}
	}
}

// reportUnreadable reports that a path cannot be read or listed.
func (r *Replica) reportUnreadable(path, cause string) {
	r.replaceProblem(readOwner, path, cause, check.MakeReadable)
}

// unreadable reports whether a path could not be read or listed when last tried.
func (r *Replica) unreadable(path string) bool { return r.problems.Of(readOwner, path) != nil }

// inUse reports whether a file could not be read because it was in use.
func (r *Replica) inUse(path string) bool { return r.problems.Of(openOwner, path) != nil }

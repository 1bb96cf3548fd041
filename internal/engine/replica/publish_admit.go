package replica

import (
	"slices"
	"time"

	"resonate/internal/engine/mount/mountlock"
	"resonate/internal/reconcile"
	"resonate/locking"
	"resonate/merkle"
)

// This file decides whether the locks allow a publication now, and under which fencing token. It only uses locks that
// this node already has. publish_locks.go requests the missing ones, and publisher.go lists all stages.

// An admission is a kind of publication. It determines which locks are needed, and what happens if one is missing.
type admission uint8

const (
	// forChange is for one path whose next step is reconcile.DoTakeLock.
	forChange admission = iota
	// forTrees is for directories with everything below them. If it is refused, they are published path by path.
	forTrees
	// forMove is for a move from the first path to the second. It needs no locks if the deletion of the first path
	// would need none.
	forMove
	// forMount is for a move that a program makes in the mount, under a PathLock. A PathLock has no cluster lock if the
	// leader or the holder is away, so missing locks are tolerated unless the partition policy is ReadOnly.
	forMount
)

// A lockProof describes the locks under which changes are about to be published. After publishing, its owner must pass
// uses to publishlock's EndUses, or the delegations could never be given to another node.
type lockProof struct {
	token merkle.Token    // the highest token of the locks; zero: there is no lock
	uses  []locking.Scope // the delegations in use, which cannot be recalled until EndUses
}

func (t *lockProof) add(other lockProof) {
	t.token, t.uses = mountlock.Higher(t.token, other.token), append(t.uses, other.uses...)
}

// admit reports whether the locks allow publishing paths now, and marks those locks as in use. It requests no lock. t
// describes the locks. It is empty if ok is false, or if the publication may go ahead without locks.
func (pb *publisher) admit(kind admission, paths ...string) (t lockProof, ok bool) {
	state := pb.publishLocks.LastState() // publishAmong has just refreshed the state.
	if kind != forChange {
		state = pb.publishLocks.State(time.Now())
	}
	delayed := func(dir string) bool { return pb.backlog.lockAwaited(dir) != 0 }
	if kind == forTrees && (pb.publishLocks.Lends() || slices.ContainsFunc(paths, delayed)) {
		return lockProof{}, false
	}
	if state != reconcile.LocksGranted {
		return lockProof{}, state == reconcile.NoLocks
	}
	isMove := kind == forMove || kind == forMount
	optional := kind == forMount && pb.o.Partition != ReadOnly
	for i, path := range paths {
		scope, askedFor := onePath(path), path
		if kind == forTrees {
			scope.Kind = locking.Tree
		} else if isMove {
			scope, askedFor = pb.movedScopes(paths[0], paths[1])[i], paths[0]
		}
		lock, had := pb.useLock(scope, askedFor)
		if !had && !optional {
			pb.publishLocks.EndUses(t.uses)
			return lockProof{}, isMove && pb.at(askedFor).is(changedHere) && (pb.at(askedFor).change.waived || pb.publishLocks.Waives())
		}
		t.add(lock)
	}
	return t, true
}

// useLock uses this node's lock on the scope s, and reports whether there is one. That may be a lock of the mount, a
// lock that was requested for the change at path, or a delegation.
func (pb *publisher) useLock(s locking.Scope, path string) (t lockProof, had bool) {
	if token, inMount, ready := pb.mountLocks.TokenFor(s, path); inMount {
		return lockProof{token: token}, ready
	}
	token, delegated, had := pb.publishLocks.Use(s, path)
	if delegated {
		return lockProof{token, []locking.Scope{s}}, had
	}
	return lockProof{token: token}, had
}

// movedScopes returns the two scopes that a move has to lock: the names of a file, or the subtrees of a directory.
func (pb *publisher) movedScopes(from, to string) []locking.Scope {
	if e := pb.tree.Get(from); e.Live() && !e.IsDir() {
		return []locking.Scope{onePath(from), onePath(to)}
	}
	return []locking.Scope{{Kind: locking.Tree, Path: from}, {Kind: locking.Tree, Path: to}}
}

package replica

import (
	"slices"
	"time"

	"resonate/internal/engine/mount/mountlock"
	"resonate/internal/reconcile"
	"resonate/locking"
	"resonate/merkle"
)

// This file decides whether the locks let something be published now, and under which token.

// An admission is a kind of publication. It says which locks are needed, and what happens if one is missing.
type admission uint8

const (
	forChange admission = iota // of one path, whose next step is reconcile.DoTakeLock
	forTrees                   // directories with all below them; else they are published path by path
	forMove                    // from the first path to the second; it goes without locks if the deletion would
	forMount                   // like forMove, under a mount's Hold, which has no lock if the leader or holder is away
)

// A lockProof is the right to publish. Its owner passes uses to publishlock.EndUses afterwards.
type lockProof struct {
	token merkle.Token    // the highest of its locks; zero: it has none
	uses  []locking.Scope // the delegations that cannot be recalled meanwhile
}

func (t *lockProof) add(other lockProof) {
	t.token, t.uses = mountlock.Higher(t.token, other.token), append(t.uses, other.uses...)
}

// admit uses the locks that this node has for paths. It requests none. If ok is false, the ticket is empty.
func (pb *publisher) admit(kind admission, paths ...string) (t lockProof, ok bool) {
	state := pb.publishLocks.LastState() // a round of changes has just asked for it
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

// useLock uses the lock on s that was asked for with path: the mount's, a permit or a delegation.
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

// movedScopes returns the scopes that a move has to lock.
func (pb *publisher) movedScopes(from, to string) []locking.Scope {
	if e := pb.tree.Get(from); e.Live() && !e.IsDir() {
		return []locking.Scope{onePath(from), onePath(to)}
	}
	return []locking.Scope{{Kind: locking.Tree, Path: from}, {Kind: locking.Tree, Path: to}}
}

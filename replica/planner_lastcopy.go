package replica

import (
	"fmt"
	"slices"
	"time"

	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/peers/copies"
	"resonate/replica/internal/core/state/catalog"
)

// A lazy node renames files without having them. If this node does not keep the new name, the deletion of the old one
// may remove the last copy, and so may a new file there. So that waits until another node stores the file.

const (
	copyPatience = 5 * time.Second // after which that wait is reported
	copyPollMin  = 20 * time.Millisecond
	copyPollMax  = 10 * time.Second
)

const lastCopyRemedy = "connect a machine that keeps the new name, or keep it here: see resonate why"

// lastCopyObstacle returns the obstacle of such a version.
func (r *Replica) lastCopyObstacle(in *incoming, now time.Time) (none obstacle) {
	mine, mover := r.tree.Get(in.path), in.theirs.Version.Author
	if !r.mayBeOfLazyNode(in) || r.catalog.Presence(in.path) != catalog.Here {
		return none
	}
	if mine.Kind != merkle.File || mine.Size == 0 || merkle.SameContent(mine, in.theirs) {
		return none
	}
	to, last := r.notes.NewName(in.path, mine, in.theirs)
	if last == nil || r.keepsFileAt(to) {
		return none
	}
	e, waited := r.tree.Get(to), now.Sub(in.came)
	isComing := !last.SeenBy(e) && waited < maxArrival
	if !isComing && (!e.Live() || e.Content != mine.Content || r.copies.StoredOrFetched(copies.Need{Path: to, Since: in.came}, mover)) {
		return none
	}
	return obstacle{
		why: reconcile.ForUpload, until: now.Add(min(max(waited/4, copyPollMin), copyPollMax)), stuck: !isComing && waited > copyPatience,
		cause: fmt.Errorf("it was renamed to %s, which this machine does not keep, and no connected one stores", to),
	}
}

// mayBeOfLazyNode reports whether the author of a peer's version is lazy, or is a node that this one has not met. A
// store has the contents of its versions.
func (r *Replica) mayBeOfLazyNode(in *incoming) bool {
	lazy, met := r.lazy[in.theirs.Version.Author]
	return (lazy || !met) && slices.ContainsFunc(in.from, func(p *peer) bool { return !r.sessions.IsStore(p.ID) })
}

// keepsFileAt reports whether this node has the file at a path, or would download one.
func (r *Replica) keepsFileAt(path string) bool {
	downloads := !r.o.Lazy && !r.catalog.LeavesOut(path, false) && !r.rules.Ignored(path, false)
	return downloads || r.catalog.Presence(path) == catalog.Here
}

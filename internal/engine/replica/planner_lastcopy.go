package replica

import (
	"fmt"
	"slices"
	"time"

	"resonate/internal/engine/peers/replication"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// A lazy node renames files without having them. If this node does not keep the new name, the deletion of the old one
// may remove the last copy, and so may a new file there. So that waits until another node stores the file.

const (
	copyTimeout = 5 * time.Second // after which that wait is reported
	copyPollMin = 20 * time.Millisecond
	copyPollMax = 10 * time.Second
)

const lastCopyRemedy = "connect a machine that keeps the new name, or keep it here: see resonate why"

// lastCopyObstacle returns the obstacle of such a version.
func (pl *planner) lastCopyObstacle(in *incoming, now time.Time) (none obstacle) {
	mine, mover := pl.tree.Get(in.path), in.theirs.Version.Author
	if !pl.mayBeOfLazyNode(in) || pl.catalog.Presence(in.path) != catalog.Here {
		return none
	}
	if mine.Kind != merkle.File || mine.Size == 0 || merkle.SameContent(mine, in.theirs) {
		return none
	}
	to, last := pl.notes.NewName(in.path, mine, in.theirs)
	if last == nil || pl.keepsFileAt(to) {
		return none
	}
	e, waited := pl.tree.Get(to), now.Sub(in.receivedAt)
	isComing := !last.SeenBy(e) && waited < maxArrival
	if !isComing && (!e.Live() || e.Content != mine.Content || pl.replication.StoredOrFetched(replication.Need{Path: to, Since: in.receivedAt}, mover)) {
		return none
	}
	return obstacle{
		why: reconcile.ForUpload, until: now.Add(min(max(waited/4, copyPollMin), copyPollMax)), stuck: !isComing && waited > copyTimeout,
		cause: fmt.Errorf("it was renamed to %s, which this machine does not keep, and no connected one stores", to),
	}
}

// mayBeOfLazyNode reports whether the author of a peer's version is lazy, or is a node that this one has not met. A
// store has the contents of its versions.
func (pl *planner) mayBeOfLazyNode(in *incoming) bool {
	lazy, met := pl.lazy[in.theirs.Version.Author]
	return (lazy || !met) && slices.ContainsFunc(in.from, func(p *peer) bool { return !pl.sessions.IsStore(p.ID) })
}

// keepsFileAt reports whether this node has the file at a path, or would download one.
func (pl *planner) keepsFileAt(path string) bool {
	downloads := !pl.o.Lazy && !pl.catalog.LeavesOut(path, false) && !pl.rules.Ignored(path, false)
	return downloads || pl.catalog.Presence(path) == catalog.Here
}

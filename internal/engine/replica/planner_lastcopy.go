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

// This file keeps a rename from destroying the last copy of a file. A lazy node can rename a file that it has not
// downloaded. If this node has the file but does not keep the new name, then deleting or replacing the old name could
// remove the only copy. So that version waits until another node stores the file under its new name.

const (
	// copyTimeout is how long a version may wait for another node to store a renamed file before that is reported as a
	// problem.
	copyTimeout = 5 * time.Second
	// copyPollMin and copyPollMax bound the interval between checks for that other copy, which grows with the wait.
	copyPollMin = 20 * time.Millisecond
	copyPollMax = 10 * time.Second
)

const lastCopyRemedy = "connect a machine that keeps the new name, or keep it here: see resonate why"

// lastCopyObstacle returns an obstacle if applying in could remove the last copy of a renamed file, and otherwise the
// zero obstacle.
func (pl *planner) lastCopyObstacle(in *incoming, now time.Time) (none obstacle) {
	mine, mover := pl.tree.Get(in.path), in.theirs.Version.Author
	// The mover may lack the content if it is lazy, or if this node has not met it. A store has the contents of all its
	// versions, so a version that only a store has announced is safe.
	lazy, met := pl.lazy[mover]
	isNode := func(p *peer) bool { return !pl.sessions.IsStore(p.ID) }
	moverMayLack := (lazy || !met) && slices.ContainsFunc(in.from, isNode)
	if !moverMayLack || pl.catalog.Presence(in.path) != catalog.Here {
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

// keepsFileAt reports whether this node has the file at a path, or would download one.
func (pl *planner) keepsFileAt(path string) bool {
	downloads := !pl.o.Lazy && !pl.catalog.LeavesOut(path, false) && !pl.rules.Ignored(path, false)
	return downloads || pl.catalog.Presence(path) == catalog.Here
}

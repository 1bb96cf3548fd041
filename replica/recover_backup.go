package replica

import (
	"maps"
	"slices"
	"time"

	"resonate/index"
	"resonate/internal/files/unit"
	"resonate/reconcile"
	"resonate/replica/internal/core/safety/hold"
	"resonate/replica/internal/core/safety/oldfolder"
)

// A backupGuard acts on the changes that a scan finds after a backup was restored. The loop owns it.
type backupGuard struct {
	*oldfolder.Guard
	r *Replica

	looked   bool      // the generation was checked in this turn
	lookedAt time.Time // when that last happened
}

func newBackupGuard(r *Replica, meta index.Meta) backupGuard {
	return backupGuard{r: r, Guard: oldfolder.New(oldfolder.Config{
		SendOnly: r.o.Mode == Send, Lazy: r.o.Lazy,
		Folder: r.folder, Index: r.index, Catalog: r.catalog, Sessions: r.sessions, Lineage: r.lineage, Log: r.log,
		Idle: func() bool { return r.paths.count(onHold) == 0 && !r.busy(scanning|unsent) },
	}, meta)}
}

// judging reports whether each path that the scan finds has to be judged.
func (g *backupGuard) judging() bool {
	return g.Mismatch.Kind != 0 && !(g.Mismatch.Scanned && g.r.catalog.Scanned())
}

// lookInterval is how often the generation is checked while nothing changes, if the loop is awake.
const lookInterval = markerInterval / 2

// noteChange looks for signs that a backup is being restored, before a change is judged.
func (g *backupGuard) noteChange(c *change) {
	if !g.r.catalog.Scanned() {
		return
	}
	now := time.Now()
	if !g.looked {
		g.look(now)
	}
	if !c.scan && !c.judged && g.r.renames.PairTo(c.path) == nil {
		g.NoteChange(c.path, c.attrs, c.disk, now)
	}
}

// look checks whether the folder's generation has gone back. If so, it judges the waiting changes again.
func (g *backupGuard) look(now time.Time) {
	r := g.r
	if g.looked, g.lookedAt = true, now; !g.NoticeRestore(now) {
		return
	}
	r.catalog.CommitSoon()
	for _, c := range slices.SortedFunc(maps.Values(maps.Collect(r.paths.changes())), publishOrder) {
		if !c.fresh && c.provisional == nil {
			r.withhold(c)
		}
	}
}

// delays reports whether a change waits because a restore may have begun, or its database may come from one.
func (g *backupGuard) delays(c *change) bool {
	return !c.judged && (g.Delays(c.attrs, c.disk) || g.readsDatabaseOf(c.path))
}

// readsDatabaseOf reports whether path is the journal of a database that is being read during a restore.
func (g *backupGuard) readsDatabaseOf(path string) bool {
	if !g.Restoring() {
		return false
	}
	u, role := unit.Of(path, unit.ByName)
	return role == unit.Journal && g.r.at(u.Root).is(beingRead)
}

// tend does the timed work. It runs after the changes of a turn were published.
func (g *backupGuard) tend(now time.Time) {
	g.NoteSynced()
	wait, waits := g.Expire(now)
	if waits {
		g.r.loop.WakeIn(wait)
	}
	if waits || now.Sub(g.lookedAt) >= lookInterval {
		g.look(now)
	}
	g.looked = false
	g.settle()
	if g.r.catalog.Scanned() && !g.judging() {
		g.DropWithdrawn()
	}
}

// settle ends the judging when all files are read, and the mismatch when nothing of it is held any more.
func (g *backupGuard) settle() {
	r := g.r
	switch m := &g.Mismatch; {
	case m.Kind == 0 || g.Restoring() || r.busy(scanning|reconcile.Hashing):
		return
	case m.Kind == index.OldState && r.equalToAny():
		g.decideForgotten()
		*m = index.Mismatch{Kind: index.Together} // until the deletions that it has held are decided
	case m.Kind == index.OldState:
		return
	case !m.Scanned:
		m.Scanned = true
		g.report()
	case r.paths.any(onHold, func(path string) bool { return r.at(path).held.ofCopy() }):
		return
	default:
		g.End()
	}
	r.catalog.CommitLater()
	r.loop.WakeIn(0)
}

// decideForgotten sends the files of which a peer with the same tree has announced no newer version. It leaves the
// missing ones to the user: the state may have forgotten that they were unselected, ignored or evicted.
func (g *backupGuard) decideForgotten() {
	for path, h := range g.r.paths.holds() {
		switch {
		case !h.awaitsPeer():
		case h.attrs == nil:
			g.r.holdChange(h.change, hold.New(index.HeldOldCopy, h.Began()))
		default:
			g.r.release(path).old = true
		}
	}
}

// report logs how many changes need a decision.
func (g *backupGuard) report() {
	n := 0
	for _, h := range g.r.paths.holds() {
		if h.ofCopy() && !h.Reverting && h.Reason != index.HeldGoneBack {
			n++
		}
	}
	if n > 0 {
		g.r.reportHeld(hold.Hold{Reason: index.HeldOldCopy}, n)
	}
}

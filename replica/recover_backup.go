package replica

import (
	"maps"
	"slices"
	"strings"
	"time"

	"resonate/control"
	"resonate/index"
	"resonate/internal/gitrepo"
	"resonate/internal/sqlitefile"
	"resonate/reconcile"
	"resonate/replica/internal/oldfolder"
	"resonate/replica/internal/triage"
)

// The causes shown for changes that are held after a backup was restored.
const (
	oldFolderCause = "the folder seems to be an older copy, so this may be an old version rather than your change"
	oldStateCause  = "this node's state is older than its folder: waiting to compare the file with a peer's"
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
	if _, renamed := g.r.originOf(c.path, c.disk.Inode); !c.scan && !c.judged && !renamed {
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
		r.withhold(c)
	}
}

// delays reports whether a change waits because a restore may have begun, or its database may come from one.
func (g *backupGuard) delays(c *change) bool {
	return !c.judged && (g.Delays(c.attrs, c.disk) || g.r.isDatabaseUnjudged(c.path))
}

// isDerived reports whether a program has based a change on another file that is still an old copy. SQLite writes a
// database and its journal from each other, and git deletes what its refs do not need.
func (g *backupGuard) isDerived(c *change) bool {
	r := g.r
	if g.Mismatch.Kind == 0 {
		return false
	}
	isOld := func(path string) bool {
		h, synced := r.at(path).held, r.tree.Get(path)
		return h.ofCopy() && synced.Live() && (h.attrs == nil || triage.Replaces(synced, h.attrs))
	}
	if f, ok := gitrepo.Locate(c.path); ok && c.attrs == nil && !c.judged {
		inside := f.Dir + "/"
		return r.paths.any(onHold, func(path string) bool { return strings.HasPrefix(path, inside) && isOld(path) })
	}
	return r.heldDatabase(c.path) != nil || slices.ContainsFunc(sqlitefile.Journals(c.path), isOld)
}

// take acts on a change that does not come from a user, or may not.
func (g *backupGuard) take(c *change, verdict triage.Verdict) {
	r := g.r
	r.paths.setChange(c.path, nil)
	g.NoteRestored(time.Now())
	switch verdict {
	case triage.Repair: // a record that differs from its entry gets the synced metadata again
		r.recordAsFound(c)
	case triage.OldState:
		r.holdChange(c, heldLocal, time.Now()).cause = oldStateCause
	case triage.Evicted:
		r.dropDisk(c.path)
		r.fetchAbsent(c.path) // if it is pinned, or is needed at once
	case triage.LocalCopy:
		r.acquit(c.path)
		r.holdLocal(c)
		r.at(c.path).held.cause = oldFolderCause
		r.markChanged(c.path)
	default:
		r.holdChange(c, heldCopy, time.Now())
		r.markChanged(c.path)
		if verdict == triage.Outdated && r.tree.Get(c.path).Live() {
			r.reinstate(c.path)
		} else if verdict == triage.Outdated {
			r.dismiss(c.path)
		}
		r.holdJournals(c.path)
	}
	r.resume(c.path)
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
			g.r.holdChange(h.change, heldCopy, h.since)
			g.r.markChanged(path)
		default:
			g.r.release(path).old = true
		}
	}
}

// report logs how many changes need a decision.
func (g *backupGuard) report() {
	n := 0
	for _, h := range g.r.paths.holds() {
		if h.ofCopy() && !h.reinstated {
			n++
		}
	}
	if n > 0 {
		g.r.journal.Emit(control.Event{Kind: control.EventHeld, Count: uint64(n), Cause: oldFolderCause})
		g.r.log.Warn("some differences may come from an older copy of the folder: held, not sent to any peer", "paths", n,
			"remedy", "review them with resonate held, then run resonate held revert or resonate held approve")
	}
}

// ofCopy reports whether a change is held because the folder is an older copy, or would be if the node sent.
func (h *heldChange) ofCopy() bool {
	return h != nil && (h.kind == heldCopy || h.cause == oldFolderCause)
}

// awaitsPeer reports whether a change is held because the state is older than the folder.
func (h *heldChange) awaitsPeer() bool { return h.staysHeld() && h.cause == oldStateCause }

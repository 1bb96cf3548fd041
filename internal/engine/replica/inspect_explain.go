package replica

import (
	"slices"
	"time"

	"resonate/internal/reconcile"
)

// This file describes the next step of a path to a user. The commands why, status, wait and sync, and the page, all get
// their waits from explain, so a wait that reconcile.Next or planner.step returns cannot stay invisible.

// explain returns the next step of a path, with all that is known about its wait. It changes nothing.
func (ip *inspector) explain(path string, now time.Time) reconcile.Step {
	p := ip.at(path)
	f := ip.backlog.facts(path, p, now)
	f.Unread = ip.unreadWait(path, now)
	if ip.guard.waits {
		f.Node.Burst = reconcile.Postpone
	}
	last := reconcile.Next(f)
	f.Incoming.Awaits = "" // step finds that path again, and with it the reason
	s, o := ip.planner.step(p.first(), &f, now)
	move := ip.notes.SuccessorWait(path)
	switch s.Left = last.Left; {
	case (o.why == reconcile.ForRename || s.Do == reconcile.DoNothing) && move.Exists():
		s.Do, s.Wait, s.Left = reconcile.DoWait, move, s.Left|reconcile.Receiving
	case o.exists():
		s.Do, s.Wait = reconcile.DoWait, o.asWait()
	case s.For == reconcile.ForBatch && s.Do == reconcile.DoWait:
		s.Path = p.first().inBatch.firstUnpacked()
	case s.Do == reconcile.DoWait:
	case last.Do == reconcile.DoWait: // the last try has met an obstacle that only a try can find
		s.Do, s.Wait = last.Do, last.Wait
	case p.change != nil && p.change.wait != nil: // only the publisher has the facts about the order and the rebase
		s.Do, s.Wait = reconcile.DoWait, *p.change.wait
	}
	return s
}

// unreadWait returns the wait of a path whose change is not read or published yet because a program is still writing
// the file or filling its directory. It returns the zero Wait otherwise.
func (ip *inspector) unreadWait(path string, now time.Time) (none reconcile.Wait) {
	unfinished, c := &ip.scanner.unfinished, ip.at(path).change
	switch dir := ip.unpacking.Covering(path); {
	case unfinished.Has(path):
		return reconcile.Wait{For: reconcile.ForClose, Limit: unfinished.Deadline(path).Sub(now)}
	case c != nil && c.awaitsQuiet() && c.unpacks.ForClose():
		return reconcile.Wait{For: reconcile.ForTemporary, Limit: c.unpacks.Deadline().Sub(now)}
	case c != nil && c.awaitsQuiet():
		return reconcile.Wait{For: reconcile.ForQuiet, Path: c.unpacks.Top(), Limit: c.unpacks.Deadline().Sub(now)}
	case c != nil:
	case dir.On() && !dir.ForClose() && !ip.tree.Get(path).Live() && ip.folder.DiskAt(path).Kind != 0 && !ip.catalog.Ignores(path, false):
		return reconcile.Wait{For: reconcile.ForQuiet, Path: dir.Top(), Limit: dir.Deadline().Sub(now)}
	case slices.Contains(ip.watcher.Delayed(), path) && !ip.catalog.Ignores(path, false):
		return reconcile.Wait{For: reconcile.ForPause}
	}
	return none
}

package replica

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/disk/leakguard"
	"resonate/internal/reconcile"
	"resonate/syncproto"
)

// This file lists the waits of a whole folder: for the status, for the error of a command that has timed out, and for
// the peers, whose changes may be waiting here. Thousands of paths may wait for the same thing, so they are first
// grouped by cheap facts, and only one path of each group is explained.

// noticeable is how long a path has to wait before it is listed. Most waits are over in milliseconds.
const noticeable = time.Second

// A waitKey is equal for paths that wait for the same thing. It has only facts that are cheap to get, so that thousands
// of paths can be grouped by it.
type waitKey struct {
	incoming bool
	why      reconcile.Reason
	awaited  string // a path or a machine
	dir      *leakguard.Wait
	batch    *inBatch
}

// A waitGroup is some paths that wait for the same thing.
type waitGroup struct {
	reconcile.Wait // that of the first path

	paths    []string // sorted
	incoming bool
}

// waitingPaths collects the paths that may be waiting.
type waitingPaths map[waitKey][]string

func (w waitingPaths) add(k waitKey, path string) { w[k] = append(w[k], path) }

// addIncoming adds to w the paths that covers selects, and at which a peer's version has been waiting for a noticeable
// time. It leaves out downloads, which are shown as progress, and failures other than an open file, which are shown as
// problems. soon reports whether younger versions are waiting too.
func (ip *inspector) addIncoming(w waitingPaths, covers func(string) bool, now time.Time) (soon bool) {
	for path, p := range ip.paths.with(inbound) {
		switch in := p.first(); {
		case in.inProgress(), p.is(unpublished), p.is(troubled) && !ip.isWaiting(path), !covers(path):
		case now.Sub(in.receivedAt) < noticeable:
			soon = true
		default:
			k := waitKey{incoming: true, why: in.obstacle.why, awaited: in.obstacle.path, batch: in.inBatch}
			if order := ip.backlog.deletionOrder.awaited(in); order.Exists() {
				k.why, k.awaited = order.For, order.Path
			}
			w.add(k, path)
		}
	}
	return soon
}

// addOutgoing adds the covered paths whose local changes have been waiting for a noticeable time, and the files and new
// directories that are not read yet.
func (ip *inspector) addOutgoing(w waitingPaths, covers func(string) bool, now time.Time) {
	if !ip.catalog.Scanned() { // then all changes wait, and the status says so
		return
	}
	for path, p := range ip.paths.with(changedHere) {
		switch c := p.change; {
		case p.is(troubled), now.Sub(c.found) < noticeable, !covers(path):
		case c.awaitsQuiet():
			w.add(waitKey{dir: c.unpacks}, path)
		case c.wait != nil:
			w.add(waitKey{why: c.wait.For, awaited: c.wait.Path + c.wait.Peer}, path)
		default:
			w.add(waitKey{}, path)
		}
	}
	for _, dir := range ip.unpacking.Pending() {
		if k := (waitKey{dir: dir}); w[k] == nil && !dir.ForClose() && now.Sub(dir.Began()) >= noticeable && covers(dir.Top()) {
			w.add(k, dir.Top())
		}
	}
	addUnread := func(why reconcile.Reason, paths []string) {
		for _, path := range paths {
			if covers(path) && !ip.at(path).is(troubled|changedHere) && !ip.catalog.Ignores(path, false) {
				w.add(waitKey{why: why}, path)
			}
		}
	}
	unfinished := &ip.scanner.unfinished
	addUnread(reconcile.ForClose, unfinished.Waiting())
	addUnread(reconcile.ForPause, slices.DeleteFunc(ip.watcher.Delayed(), unfinished.Has))
	addUnread(reconcile.ForWriter, slices.DeleteFunc(ip.paths.sorted(unsteady), unfinished.Has))
}

// explainGroups finds out what each group of paths in w waits for, by examining its first path. It returns the groups
// that really wait, the largest first, and at most syncproto.MaxWaits of them.
func (ip *inspector) explainGroups(w waitingPaths, now time.Time) (groups []waitGroup) {
	for _, paths := range w {
		slices.Sort(paths)
	}
	keys := slices.SortedFunc(maps.Keys(w), func(a, b waitKey) int {
		return cmp.Or(cmp.Compare(len(w[b]), len(w[a])), cmp.Compare(w[a][0], w[b][0]))
	})
	for _, k := range keys[:min(len(keys), syncproto.MaxWaits)] {
		if s := ip.explain(w[k][0], now); s.Do == reconcile.DoWait {
			groups = append(groups, waitGroup{s.Wait, w[k], k.incoming})
		}
	}
	return groups
}

// waitsAt lists the waits of the covered paths: first those on this machine, and then those that peers have reported.
func (ip *inspector) waitsAt(covers func(string) bool) (list []control.Wait) {
	w, now := make(waitingPaths), time.Now()
	ip.addOutgoing(w, covers, now)
	ip.addIncoming(w, covers, now)
	for _, g := range ip.explainGroups(w, now) {
		list = append(list, g.describe(now))
	}
	return append(list, ip.replication.WaitsAtPeers(covers)...)
}

func (g waitGroup) describe(now time.Time) control.Wait {
	w := control.Wait{
		Path: g.paths[0], Count: len(g.paths), Incoming: g.incoming,
		Reason: g.For.Keyword(), ForPath: g.Path, ForMachine: g.Peer, Cause: g.String(), Summary: g.For.String(),
	}
	if g.Limit > 0 {
		w.Until = new(now.Add(g.Limit))
	}
	return w
}

// waitsForPeers returns the waits of incoming versions, so that the peers that sent them can show them. soon reports
// whether other versions are waiting that are still too young to be listed.
func (ip *inspector) waitsForPeers(now time.Time) (list []syncproto.Wait, soon bool) {
	w := make(waitingPaths)
	soon = ip.addIncoming(w, func(string) bool { return true }, now)
	for _, g := range ip.explainGroups(w, now) {
		list = append(list, syncproto.NewWait(g.For.Keyword(), g.Description(), g.paths))
	}
	return list, soon
}

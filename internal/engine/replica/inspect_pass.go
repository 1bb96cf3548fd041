package replica

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/peers/replication"
	"resonate/internal/engine/state/loop"
	"resonate/internal/folder"
	"resonate/merkle"
)

// This file reports the result of a sync pass on this side: what still differs from the peer and why, and what was
// merged.

// WatchFolder starts the watcher on a node that was opened with Options.OnePass. A pass needs only the first scan, but
// any other caller expects the node to notice later changes.
func (ip *inspector) WatchFolder() { ip.events.Watch() }

// AwaitBases returns when the merge bases of all synced files are stored. A pass calls it before it exits, since the
// shutdown itself leaves too little time.
func (ip *inspector) AwaitBases(ctx context.Context) error { return ip.bases.Await(ctx) }

// AfterPass reports the paths that differ from the peer id because of this node, and the files that were merged here
// after since. It first waits until the peer has the git refs that this node has repaired in that time.
func (ip *inspector) AfterPass(ctx context.Context, id string, since time.Time) (side control.PassSide, err error) {
	undelivered := ip.deliverRepairs(ctx, id, since)
	if ip.o.OnePass {
		ip.pruner.AwaitTrim(ctx)
	}
	census, err := ip.replication.Census(ctx)
	if err != nil {
		return side, err
	}
	side.Ignored, side.NotSelected, side.NotDownloaded = census.Ignored, census.NotSelected, census.NotDownloaded
	if side.Differences, side.DifferencesMore, err = ip.notApplied(ctx, id); err != nil {
		return side, err
	}
	if u := ip.rules.Undecided(true); u != nil && ip.o.Mode != Receive {
		ip.log.Warn(u.Cause, "path", u.Path, "remedy", u.Remedy)
	}
	err = ip.loop.Do(ctx, func() {
		for _, path := range census.Refused {
			side.Differences = append(side.Differences, control.PassDifference{Path: path, Kind: "refused", Cause: ip.unstorable.Explain(path).Cause()})
		}
		side.Differences = slices.Concat(side.Differences, ip.notSent(), undelivered)
		for _, w := range append(ip.withheldWarning(), ip.rules.Warnings()...) {
			ip.log.Warn(w.Cause, "path", w.Path, "remedy", w.Remedy)
		}
		for _, n := range ip.rules.Notes(ip.tree) {
			if n.Warn {
				ip.log.Warn(n.Cause, "path", n.Path, "remedy", n.Remedy)
			}
		}
		for _, path := range ip.audit.MergedSince(since) {
			side.Merged = append(side.Merged, control.PassMerge{Path: path})
		}
	})
	slices.SortStableFunc(side.Differences, func(a, b control.PassDifference) int { return strings.Compare(a.Path, b.Path) })
	side.Differences = slices.CompactFunc(side.Differences, func(a, b control.PassDifference) bool { return a.Path == b.Path })
	side.Shorten(control.MaxPassList)
	return side, err
}

// repairsTime limits how long a pass waits for the peer to get the git refs that were repaired here. The next pass
// sends whatever is left.
const repairsTime = 30 * time.Second

// deliverRepairs waits until the peer with that ID has the repairs of git repositories that were made here since a
// time, and lists those that it still lacks. It skips a peer that has not been in sync during this session.
func (ip *inspector) deliverRepairs(ctx context.Context, id string, since time.Time) (left []control.PassDifference) {
	node, err := merkle.ParseNodeID(id)
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, repairsTime)
	defer cancel()
	var p *peer
	dirs, _ := loop.Call(ctx, ip.loop, func() ([]string, error) {
		if p = ip.peers[node]; p == nil || !p.WasEqual && !ip.sessions.InSync(p) {
			return nil, nil
		}
		return ip.git.RepairedSince(since), nil
	})
	for _, dir := range dirs {
		if err := (syncCheckHost{ip}).AwaitTaken(ctx, p, dir); err != nil {
			cause := "the peer has not confirmed the merged git refs (sync again)"
			left = append(left, control.PassDifference{Path: dir, Kind: "problem", Cause: cause})
		}
	}
	return left
}

// notApplied lists the changes of the peer with that ID which this node has not applied because it is send-only.
func (ip *inspector) notApplied(ctx context.Context, id string) (list []control.PassDifference, more int, err error) {
	node, err := merkle.ParseNodeID(id)
	if err != nil || ip.o.Mode != Send {
		return nil, 0, nil
	}
	p, err := loop.Call(ctx, ip.loop, func() (*peer, error) { return ip.peers[node], nil })
	var untaken []replication.UnappliedChange
	if p != nil {
		untaken, more, err = ip.replication.Untaken(ctx, p)
	}
	for _, u := range untaken {
		cause := changeWord(u.Here, u.There) + " by the peer, and this node is send-only"
		list = append(list, control.PassDifference{Path: u.Path, Kind: "not applied", Cause: cause})
	}
	return list, more, err
}

// notSent lists what a pass has not synced: the held changes, the user's paths that have a problem, and the directories
// whose contents are nested too deeply.
func (ip *inspector) notSent() (list []control.PassDifference) {
	for path, h := range ip.paths.holds() {
		cause := ip.describe(h).Cause
		if h.local() && ip.o.Mode == Receive && !h.Reverting {
			cause = changeWord(ip.tree.Get(path).Live(), h.attrs != nil) + " locally, and this node is receive-only"
		}
		list = append(list, control.PassDifference{Path: path, Kind: "held", Cause: cause})
	}
	for path := range ip.paths.with(troubled) {
		if !filepath.IsAbs(path) && !folder.IsOurs(path) && path != lostAndFound && !ip.wasOnlyRead(path) {
			list = append(list, control.PassDifference{Path: path, Kind: "problem", Cause: ip.problems.First(path).Cause})
		}
	}
	for _, p := range ip.rules.TooDeep(&ip.catalog.Tree) {
		list = append(list, control.PassDifference{Path: p.Path, Kind: "problem", Cause: p.Cause + " (" + p.Remedy + ")"})
	}
	return list
}

// changeWord names a change by whether the path existed before it, and exists after it.
func changeWord(before, after bool) string {
	switch {
	case !before:
		return "created"
	case !after:
		return "deleted"
	}
	return "changed"
}

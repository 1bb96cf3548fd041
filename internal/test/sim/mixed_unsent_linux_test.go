package sim

import (
	"context"
	"maps"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
)

// checkUnsent judges the count of the changes that are only on a node. It must include each file of the node's making
// that no other disk has. Before the rest, a peer that has got it may just have changed or freed its copy. At rest it
// includes none that a connected peer has; a node asks no other. A send-only node also keeps versions that its
// peers have got and replaced, and its count may be too high.
func (n *node) checkUnsent(atRest bool) {
	asked, s := time.Now(), n.status()
	others := slices.DeleteFunc(slices.Clone(n.c.nodes), func(p *node) bool { return p == n })
	if len(n.c.Faults) > 0 || slices.ContainsFunc(n.c.nodes, func(p *node) bool { return !p.daemon.serving }) {
		return
	}
	hasStore := slices.ContainsFunc(n.c.nodes, func(p *node) bool { return p.daemon.store != nil })
	least, most, files := 0, len(s.Held)+len(n.treePaths(true)), n.files()
	for _, path := range n.treePaths(false) {
		if _, isHere := files[path]; !isHere && n.ignores(path) { // no node watches a file that it ignores
			most++
		}
	}
	for _, path := range slices.Sorted(maps.Keys(files)) {
		v := n.syncedVersion(path)
		shared := func(p *node) bool { return p.read(path) == files[path].content }
		keeps := func(p *node) bool { return shared(p) && !p.ignores(path) } // no node watches a file that it ignores
		if v == nil || v.Author.Node != s.NodeID || slices.ContainsFunc(n.c.peersIn(s), keeps) {
			continue
		}
		most++
		underAnyName := func(p *node) bool { // such as that of a conflict copy
			return slices.ContainsFunc(slices.Collect(maps.Values(p.files())), func(f file) bool { return f.content == files[path].content })
		}
		if slices.ContainsFunc(others, underAnyName) {
			continue
		}
		heard := func(p *node) bool {
			theirs := p.syncedVersion(path)
			return theirs != nil && slices.ContainsFunc(theirs.Vector, func(c control.StampOf) bool { return c.Node == s.NodeID && c.Stamp >= v.Author.Stamp })
		}
		if !hasStore && !n.ignores(path) && v.Author.Time.Before(asked) && (atRest && n.mode != replica.Send || !slices.ContainsFunc(others, heard)) {
			least++
		}
	}
	takes := n.mode != replica.Send && slices.ContainsFunc(n.c.peersIn(s), func(p *node) bool { return p.mode != replica.Send })
	if s.OnlyHere < least || atRest && takes && s.State == "in sync" && s.OnlyHere > most {
		n.c.failAt("unsent", "", "%s counts %d changes that are only there, and the disks show %d to %d", n.name, s.OnlyHere, least, most)
	}
}

// syncedVersion returns the entry of a path, or nil. It asks no peer.
func (n *node) syncedVersion(path string) *control.SyncedEntry {
	return query(n, func(r *replica.Replica, ctx context.Context) (control.Why, error) {
		return r.Why(ctx, control.WhyQuery{Path: path, Local: true})
	}).Synced
}

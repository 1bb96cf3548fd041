package replica

import (
	"maps"
	"slices"
	"strings"
	"time"

	"resonate/merkle"
	"resonate/reconcile"
)

// A subtree that was read enters the tree in one step. Its directories are ordinary changes. The files follow them
// under one lock and stamp. A file becomes a separate change only if it is special, or if its directory has to wait.

// collectSubtrees continues with the subtrees that were read since the last turn.
func (r *Replica) collectSubtrees() {
	for t := range r.finishedSubtrees {
		r.subtreeRead(t)
	}
}

// subtreeRead continues with a subtree whose files have all been read.
func (r *Replica) subtreeRead(t *subtree) {
	dirs := make(map[string]bool, len(t.portions))
	for _, p := range t.portions {
		r.dirRead(p, t.lane.scan)
		dirs[p.path] = true
	}
	r.triageFound()
	plain := r.adoptBundles(t, r.setApart(t))
	if paths := slices.Collect(maps.Keys(dirs)); r.mayPublishWhole(paths...) {
		if locks, ok := r.admit(forTrees, paths...); ok {
			r.publishChanges(reconcile.Go, func(c *change) bool { return dirs[c.path] && !r.isDestructive(c) })
			plain = r.graft(t, plain, locks.token)
			r.permits.EndUses(locks.uses)
		}
	}
	for _, i := range plain {
		r.foundContent(&t.Results[i])
	}
	for _, p := range t.portions {
		r.resume(p.path)
	}
}

// mayPublishWhole reports whether directories may be published with all below them, if their locks admit that.
func (r *Replica) mayPublishWhole(dirs ...string) bool {
	gathers := func(dir string) bool { return r.at(dir).change.gathers() }
	return r.allows(publishWhole, dirs...) && !slices.ContainsFunc(dirs, gathers)
}

// graft publishes the files of a subtree whose directories are in the tree. It returns the remaining jobs.
func (r *Replica) graft(t *subtree, plain []int, token merkle.Token) (left []int) {
	op, err := r.begin(token)
	if err != nil || r.root.At("publish") != nil {
		return plain
	}
	r.sessions.Inline.MakeRoom(int(t.bytes))
	end := 0
	for _, p := range t.portions {
		end += p.count
		n, _ := slices.BinarySearch(plain, end)
		left = append(left, r.graftDir(t, p, plain[:n], op)...)
		plain = plain[n:]
	}
	return left
}

// graftDir is graft for the files of one directory. The small ones are a bundle.
func (r *Replica) graftDir(t *subtree, p portion, jobs []int, op operation) (left []int) {
	dir := p.path
	if len(jobs) == 0 || !r.tree.Get(dir).IsDir() || r.catalog.CurrentDisk(dir).Kind != merkle.Dir || r.at(dir).is(changedHere|onHold) {
		return jobs
	}
	if r.unpacking.WasUrged(dir, time.Now()) {
		return jobs
	}
	slices.SortFunc(jobs, func(i, j int) int { return strings.Compare(t.Results[i].Path, t.Results[j].Path) })
	b, further := newBundled(len(jobs)), !p.first || len(r.tree.Bundle(dir)) > 0
	version := &op.after(nil, reconcile.Publish(nil, &merkle.Attributes{Kind: merkle.File}, op.by)).Version
	for _, i := range jobs {
		path, res := t.Results[i].Path, &t.Results[i]
		if !r.isIdle(path, 0) || r.tree.Get(path) != nil {
			left = append(left, i)
			continue
		}
		attrs, disk := r.contentRead(res)
		f := merkle.BundledFile{
			Name: path[len(dir)+1:], Mode: attrs.Mode, Size: attrs.Size, MTime: attrs.MTime, Content: attrs.Content, Version: version,
		}
		if attrs.FitsBundle() && b.add(path, f, disk, res.Blocks, res.Data) {
			continue
		}
		e := &merkle.Entry{Attributes: attrs, Version: *version}
		r.setDisk(path, disk, res.Blocks)
		op.commit(newVersion{path: path, entry: e, data: res.Data})
		r.skipRepairCheck(path, disk, e)
	}
	if len(b.Files) > 0 {
		op.entered()
		r.enterBundle(dir, b, "published", r.audit.Published)
		r.sessions.AnnounceBundle(dir, b.paths, b.contents, further, nil)
	}
	return left
}

package replica

import (
	"maps"
	"slices"
	"strings"

	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file is the shortcut for publishing a new directory with many files, which the scanner has read as one subtree
// (scan_newdir.go). The directories are published as ordinary changes. The files are then grafted: they enter the tree
// under one lock and one stamp, without a change for each. A file becomes an ordinary change only if it needs special
// handling, or if its directory has to wait.

// collectSubtrees publishes the new directories whose files have been read since the last turn.
func (pb *publisher) collectSubtrees() {
	for t := range pb.scanner.finishedSubtrees {
		pb.subtreeRead(t)
	}
}

// subtreeRead publishes the new directories in t, whose files have all been read. The files that cannot enter the tree
// together with their directories become ordinary changes.
func (pb *publisher) subtreeRead(t *subtree) {
	dirs := make(map[string]bool, len(t.portions))
	for _, p := range t.portions {
		pb.scanner.dirRead(p, t.lane.trigger)
		dirs[p.path] = true
	}
	pb.approvals.triageFound()
	plain := pb.approvals.adoptBundles(t, pb.scanner.setApart(t))
	if paths := slices.Collect(maps.Keys(dirs)); pb.mayPublishWhole(paths...) {
		if locks, ok := pb.admit(forTrees, paths...); ok {
			pb.publishChanges(reconcile.Go, func(c *change) bool { return dirs[c.path] && !pb.isDestructive(c) })
			plain = pb.graft(t, plain, locks.token)
			pb.publishLocks.EndUses(locks.uses)
		}
	}
	for _, i := range plain {
		pb.scanner.foundContent(&t.Results[i])
	}
	for _, p := range t.portions {
		pb.resume(p.path)
	}
}

// mayPublishWhole reports whether the new directories dirs may be published together with their files, without a change
// for each file, and none of them still waits for more of its files. It does not check the locks.
func (pb *publisher) mayPublishWhole(dirs ...string) bool {
	gathers := func(dir string) bool { return pb.at(dir).change.gathers() }
	return pb.allows(publishWhole, dirs...) && !slices.ContainsFunc(dirs, gathers)
}

// graft publishes files of the new directories in t under one stamp, without a change for each. plain has their indexes
// in t.Results, in ascending order. It returns the indexes of the files that it has not published.
func (pb *publisher) graft(t *subtree, plain []int, token merkle.Token) (left []int) {
	op, err := pb.begin(token)
	if err != nil || pb.root.At("publish") != nil {
		return plain
	}
	pb.sessions.Inline.MakeRoom(int(t.bytes))
	end := 0
	for _, p := range t.portions {
		end += p.count
		n, _ := slices.BinarySearch(plain, end)
		left = append(left, pb.graftDir(t, p, plain[:n], op)...)
		plain = plain[n:]
	}
	return left
}

// graftDir publishes the files of one new directory, whose indexes in t.Results are jobs, and returns the indexes of
// those that it has left out. It publishes none unless the directory itself is published. The small files are stored
// and announced as one bundle.
func (pb *publisher) graftDir(t *subtree, p portion, jobs []int, op operation) (left []int) {
	dir := p.path
	if len(jobs) == 0 || !pb.tree.Get(dir).IsDir() || pb.catalog.CurrentDisk(dir).Kind != merkle.Dir || pb.at(dir).is(changedHere|onHold) {
		return jobs
	}
	if pb.unpacking.Delays(dir) {
		return jobs
	}
	slices.SortFunc(jobs, func(i, j int) int { return strings.Compare(t.Results[i].Path, t.Results[j].Path) })
	b, further := newBundled(len(jobs)), !p.first || len(pb.tree.Bundle(dir)) > 0
	version := &op.after(nil, reconcile.Publish(nil, &merkle.Attributes{Kind: merkle.File}, op.by)).Version
	for _, i := range jobs {
		path, res := t.Results[i].Path, &t.Results[i]
		if !pb.isIdle(path, 0) || pb.tree.Get(path) != nil {
			left = append(left, i)
			continue
		}
		attrs, disk := pb.scanner.contentRead(res)
		attrs = pb.metadata.WithoutLocalMode(attrs, disk)
		f := merkle.BundledFile{
			Name: path[len(dir)+1:], Mode: attrs.Mode, Size: attrs.Size, MTime: attrs.MTime, Content: attrs.Content, Version: version,
		}
		if attrs.FitsBundle() && b.add(path, f, disk, res.Blocks, res.Data) {
			continue
		}
		e := &merkle.Entry{Attributes: attrs, Version: *version}
		pb.setDisk(path, disk, res.Blocks)
		op.commit(newVersion{path: path, entry: e, data: res.Data})
		pb.skipRepairCheck(path, disk, e)
	}
	if len(b.Files) > 0 {
		op.entered()
		pb.enterBundle(dir, b, "published", pb.audit.Published)
		pb.sessions.AnnounceBundle(dir, b.paths, b.contents, further, nil)
	}
	return left
}

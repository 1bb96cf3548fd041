package replica

import (
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/state/catalog"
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

// The small plain files of a new directory are a bundle, or several if they are many. They have no state of their own,
// here or at a peer: the directory's announcement, intent and index value carry them, encoded as a merkle.Bundle. A
// file gets its own state and stored record when something happens to it alone. For incoming bundles, see
// receive_bundle.go.

// A bundled is a bundle with the paths and contents of its files.
type bundled struct {
	*index.Bundle
	paths    []string
	contents [][]byte
}

func newBundled(files int) *bundled {
	return &bundled{index.NewBundle(files), make([]string, 0, files), make([][]byte, 0, files)}
}

// add is index.Bundle.Add, for a file with its path and its bytes.
func (b *bundled) add(path string, f merkle.BundledFile, d index.Disk, blocks merkle.BlockList, data []byte) bool {
	if !b.Add(f, d, blocks) {
		return false
	}
	b.paths, b.contents = append(b.paths, path), append(b.contents, data)
	return true
}

// enterBundle adds the files of a bundle to the tree and the records. Their paths must be new. It calls each before it
// adds a file; the next call overwrites the entry. how names the step in the log.
func (r *Replica) enterBundle(dir string, b *bundled, how string, each func(path string, e *merkle.Entry)) {
	logs := r.log.Enabled(r.ctx, slog.LevelDebug)
	var e merkle.Entry
	for i, path := range b.paths {
		e = b.Files[i].Entry()
		disk := b.Disk(i)
		each(path, &e)
		r.bases.Keep(path, e.Content, b.contents[i])
		r.enter(path, &e)
		var rec catalog.Record
		rec.SetDisk(disk)
		r.catalog.PackRecord(path, rec)
		r.reportRefused(path, disk)
		r.marks.RecordChanged(path)
		if !r.plainlyMatches(path, disk, &e) {
			r.paths.mark(path, justRecorded)
		}
		if logs {
			r.log.Debug(how, "path", path, "kind", e.Kind.String())
		}
	}
	r.worked += len(b.paths)
	r.bases.CountNew(len(b.paths), r.sessions.LastChange)
	r.catalog.AddBundle(dir, b.Bundle)
	r.markChanged(dir)
}

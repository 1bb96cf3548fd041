package replica

import (
	"slices"
	"time"

	"resonate/folder"
	"resonate/index"
	"resonate/internal/files/unit"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/peers/progress"
	"resonate/replica/internal/core/peers/unitorder"
	"resonate/syncproto"
	"resonate/transfer"
)

// A peer's bundle stays with the version of its directory as long as that can be staged, and the files are written
// straight from it. Otherwise the bundle is opened: each file becomes a separate incoming version. For a directory with
// several bundles, see receive_further.go.

// An inBundle is the files that came with a directory.
type inBundle struct {
	files    merkle.Bundle
	paths    []string
	contents [][]byte        // nil: they are to be fetched
	from     []*peer         // that have announced just these files
	order    *unitorder.Item // if they are in a repository
}

// has reports whether a name is in a bundle, which may be nil.
func (b *inBundle) has(name string) (found bool) {
	if b.spans(name, name) {
		_, found = b.files.Find(name)
	}
	return found
}

// overlaps reports whether b, which may be nil, could have a name in common with c.
func (b *inBundle) overlaps(c *inBundle) bool {
	return b.spans(c.files[0].Name, c.files[len(c.files)-1].Name)
}

// spans reports whether the range of names in b, which may be nil, meets the range from first to last.
func (b *inBundle) spans(first, last string) bool {
	return b != nil && b.files[0].Name <= last && first <= b.files[len(b.files)-1].Name
}

// bundleOf returns the files that an announcement has with it, nil if there are none.
func bundleOf(p *peer, a *syncproto.Announcement) (*inBundle, error) {
	if len(a.Files) == 0 {
		return nil, nil
	}
	b := &inBundle{files: a.Files, paths: a.Files.Paths(a.Path), contents: a.Contents, from: []*peer{p}}
	for _, path := range b.paths {
		if err := folder.Allowed(path); err != nil {
			return nil, err
		}
	}
	return b, nil
}

// carrier returns the version of a directory that has the file at path in its bundle, or nil.
func (r *Replica) carrier(path string) *incoming {
	dir, name := merkle.SplitPath(path)
	for _, in := range r.at(dir).incoming {
		if in.bundle.has(name) {
			return in
		}
	}
	return nil
}

// enqueueWithBundle is enqueue for a directory with a bundle.
func (r *Replica) enqueueWithBundle(in *incoming, b *inBundle) {
	p, queue := in.from[0], r.at(in.path).incoming
	for _, path := range b.paths {
		p.NoteAnswered(path)
	}
	same := slices.IndexFunc(queue, func(o *incoming) bool { return o.bundle.equals(b) && merkle.SameEntry(o.theirs, in.theirs) })
	apart := r.openBatches[p] != nil || slices.ContainsFunc(b.paths, unit.MayFollow) // each file may have to wait
	switch {
	case len(queue) == 0 && r.tree.Get(in.path) == nil && in.below < maxStaged && !apart:
		r.enqueueAnnounced(in)
		r.attach(in, b)
	case same >= 0:
		queue[same].bundle.from = append(queue[same].bundle.from, p)
		r.enqueueAnnounced(in)
	case !apart && r.mayQueueFurther(in.path, b):
		r.enqueueFurther(in, b)
	default:
		paths := r.notAdopted(b)
		acks := shareAcks(in.acks, len(paths))
		r.enqueueAnnounced(in)
		r.enqueueEach(b, paths, acks)
	}
}

// equals reports whether b, which may be nil, has the same files as c.
func (b *inBundle) equals(c *inBundle) bool {
	return b != nil && slices.EqualFunc(b.files, c.files, func(f, g merkle.BundledFile) bool {
		v, w := f.Version, g.Version
		f.Version, g.Version = nil, nil
		return f == g && v.Stamp == w.Stamp && v.Author == w.Author && v.Vector.Equal(w.Vector)
	})
}

// attach makes a bundle part of a version that is queued.
func (r *Replica) attach(in *incoming, b *inBundle) {
	in.bundle = b
	if u, _ := unit.InRepository(b.paths[0]); u.Kind == unit.Git {
		b.order = r.inbox.Add(u, unit.WriteData, unitVersion{r, in})
	}
	r.bundlesIn[in] = true
	r.bundledContents = nil
	r.received.Announce(progress.OfBundle(b.files))
	for i := range b.files {
		if i == 0 || b.files[i].Version != b.files[i-1].Version {
			r.catalog.NoteStamps(b.files[i].Version.Vector)
		}
	}
}

// detach takes the bundle from a version, and returns it.
func (r *Replica) detach(in *incoming) *inBundle {
	b := in.bundle
	in.bundle = nil
	b.order.Remove(true) // or enqueueEach follows
	delete(r.bundlesIn, in)
	r.bundledContents = nil
	r.received.Withdraw(progress.OfBundle(b.files))
	return b
}

// openBundle makes each file of a bundle a separate version. An applyGroup with that directory is then dissolved.
func (r *Replica) openBundle(in *incoming) {
	if in.bundle == nil {
		return
	}
	if b := r.detach(in); !in.renamed {
		paths := r.notAdopted(b)
		r.enqueueEach(b, paths, shareAcks(in.acks, len(paths)))
	}
}

// shareAcks makes acknowledgements wait for n more versions, and returns them.
func shareAcks(acks []ack, n int) []ack {
	for i := range acks {
		if acks[i].left == nil {
			acks[i].left = new(1)
		}
		*acks[i].left += n
	}
	return acks
}

// enqueueEach queues some files of a bundle one by one.
func (r *Replica) enqueueEach(b *inBundle, paths []string, acks []ack) {
	if b.order != nil {
		r.inbox.Doubt(b.paths[0])
	}
	for _, path := range paths {
		in := b.version(path)
		in.acks = slices.Clone(acks)
		r.enqueueAnnounced(in)
	}
}

// version returns the file at path, which is in the bundle, as a version of its own.
func (b *inBundle) version(path string) *incoming {
	_, name := merkle.SplitPath(path)
	i, _ := b.files.Find(name)
	in := &incoming{path: path, theirs: new(b.files[i].Entry()), from: slices.Clone(b.from), came: time.Now()}
	if b.contents != nil {
		in.want.Data = b.contents[i]
	}
	return in
}

// keepsBundle reports whether a step of a directory leaves its bundle closed.
func (r *Replica) keepsBundle(in *incoming, s reconcile.Step) bool {
	switch s.Do {
	case reconcile.DoWait:
		return s.For == reconcile.ForPath
	case reconcile.DoBuild, reconcile.DoGather:
		return r.bundleJoins(in, groupAside)
	}
	return s.Do == reconcile.DoMakeWay
}

// bundleJoins reports whether a bundle can join a group as a whole. Nothing must be known of its paths. Its files then
// differ only in their versions, so reconcile.Next is asked once for each of these.
func (r *Replica) bundleJoins(in *incoming, s shortcut) bool {
	b := in.bundle
	if b.contents == nil || !r.allows(s, b.paths...) || !r.isNewHere(in) {
		return false
	}
	for i, path := range b.paths {
		name := b.files[i].Name
		_, isCopy := reconcile.ParseCopy(name)
		if isCopy || r.shelf.MayRefuse(name) || r.catalog.AffectsRules(path) || !r.isIdle(path, 0) || r.catalog.Skips(path, false) {
			return false
		}
		if (i == 0 || b.files[i].Version != b.files[i-1].Version) && !r.wouldCreate(b.version(path)) {
			return false
		}
	}
	return true
}

// isNewHere reports whether nothing is synced, recorded or changed at the paths of a bundle.
func (r *Replica) isNewHere(in *incoming) bool {
	return !slices.ContainsFunc(in.bundle.paths, func(path string) bool {
		return r.tree.Kind(path) != 0 || r.at(path).is(unpublished) || r.catalog.HasLooseRecord(path)
	})
}

// writeBundle writes the files of a bundle into its temporary directory. It runs on a worker.
func (r *Replica) writeBundle(w *groupPath, dir *openDir) error {
	b := w.bundle
	w.written = newBundled(len(b.files))
	for i, temp := range b.files.Paths(w.temp) {
		e := b.files[i].Entry()
		blocks, err := transfer.ListOfSmall(b.paths[i], &e, b.contents[i])
		var disk index.Disk
		if err == nil {
			disk, err = r.writeSmall(dir, temp, &e, b.contents[i])
		}
		if err == nil && w.written.add(b.paths[i], b.files[i], disk, blocks, b.contents[i]) {
			continue
		}
		if namesClash(err) {
			return err
		}
		r.log.Debug("file was not applied with its directory", "path", b.paths[i], "cause", err)
		w.unwritten = append(w.unwritten, b.paths[i])
		if err := r.removeStagedFile(temp); err != nil {
			return err
		}
	}
	return nil
}

// enqueueUnwritten detaches the bundle of a committed directory, and queues the files that could not be written.
func (r *Replica) enqueueUnwritten(w *groupPath) {
	if w.bundle == nil {
		return
	}
	if r.detach(w.in); len(w.unwritten) > 0 {
		r.enqueueEach(w.bundle, w.unwritten, shareAcks(w.in.acks, len(w.unwritten)))
	}
}

// commitBundle adds the written files of a bundle to the tree.
func (r *Replica) commitBundle(w *groupPath) {
	in, b, done := w.in, w.bundle, w.written
	if b == nil || len(done.Files) == 0 {
		return
	}
	r.enterBundle(in.path, done, "applied", func(path string, e *merkle.Entry) {
		r.inheritGroup(path, e)
		r.noteArrived(path, e)
		r.audit.Synced(path, nil, e, e, idOf(b.from[0]))
		r.resume(path)
	})
	now := time.Now()
	for n, path := range done.paths {
		if r.tick.Within(now.UnixNano(), done.Files[n].MTime) {
			r.rereadStaged(path, now)
		}
	}
	r.received.Announce(progress.OfBundle(done.Files))
	r.received.Finish(progress.OfBundle(done.Files))
	r.sessions.AnnounceBundle(in.path, done.paths, done.contents, in.further, b.from)
}

// bundledElsewhere returns the directory whose bundle brings a content, or "".
func (r *Replica) bundledElsewhere(content merkle.Hash) string {
	if r.bundledContents == nil && len(r.bundlesIn) > 0 {
		r.bundledContents = make(map[merkle.Hash]string)
		for in := range r.bundlesIn {
			for i := range in.bundle.files {
				r.bundledContents[in.bundle.files[i].Content] = in.path
			}
		}
	}
	return r.bundledContents[content]
}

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
	"resonate/syncproto"
	"resonate/transfer"
)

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

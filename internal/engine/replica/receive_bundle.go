package replica

import (
	"slices"
	"time"

	"resonate/internal/engine/peers/progress"
	"resonate/internal/engine/transfer"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/syncproto"
)

// This file queues a peer's bundle of small files together with its directory, and writes the files as part of a group
// (receive_group.go). backlog_bundle.go describes bundles.

// bundleOf returns the bundle in p's announcement a, or nil if it has none. A forbidden path in it is an error.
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

// enqueueWithBundle queues the version of a directory that came with the bundle b. There are four cases, in this order:
//
//   - The directory is new here, and small enough to be staged. The bundle is attached to its version.
//   - The same bundle is queued already. The peer becomes another announcer of it.
//   - The bundle can wait in the directory's queue as a further one (receive_morebundles.go).
//   - Otherwise its files are queued one by one.
func (rc *receiver) enqueueWithBundle(in *incoming, b *inBundle) {
	p, queue := in.from[0], rc.at(in.path).incoming
	for _, path := range b.paths {
		p.NoteAnswered(path)
	}
	same := slices.IndexFunc(queue, func(o *incoming) bool { return o.bundle.equals(b) && merkle.SameEntry(o.theirs, in.theirs) })
	// Files need queues of their own if they are part of a batch, or may have to wait for others of their unit.
	apart := rc.openBatches[p] != nil || slices.ContainsFunc(b.paths, appfiles.MayFollow)
	switch {
	case len(queue) == 0 && rc.tree.Get(in.path) == nil && in.below < maxStaged && !apart:
		rc.backlog.enqueueAnnounced(in)
		rc.backlog.attach(in, b)
	case same >= 0:
		queue[same].bundle.from = append(queue[same].bundle.from, p)
		rc.backlog.enqueueAnnounced(in)
	case !apart && rc.mayQueueFurther(in.path, b):
		rc.enqueueFurther(in, b)
	default:
		paths := rc.backlog.notAdopted(b)
		acks := shareAcks(in.acks, len(paths))
		rc.backlog.enqueueAnnounced(in)
		rc.backlog.enqueueEach(b, paths, acks)
	}
}

// keepsBundle reports whether the version of a directory can take the step s with its bundle still attached.
func (rc *receiver) keepsBundle(in *incoming, s reconcile.Step) bool {
	switch s.Do {
	case reconcile.DoWait:
		return s.For == reconcile.ForPath
	case reconcile.DoStageDir, reconcile.DoStageWithDir:
		return rc.bundleJoins(in, groupAside)
	}
	return s.Do == reconcile.DoCreateParent
}

// bundleJoins reports whether the files of a directory's bundle can be applied all together, by the shortcut s. Every
// file must be new here, and need no special treatment. Those files differ only in their versions, so reconcile.Next is
// asked only when the version differs from that of the previous file.
func (rc *receiver) bundleJoins(in *incoming, s fastPath) bool {
	b := in.bundle
	if b.contents == nil || !rc.allows(s, b.paths...) || !rc.isNewHere(in) || rc.metadata.HasDefault(b.paths[0]) {
		return false
	}
	for i, path := range b.paths {
		name := b.files[i].Name
		_, isCopy := reconcile.ParseCopy(name)
		if isCopy || rc.unstorable.MayRefuse(name) || rc.catalog.AffectsRules(path) || !rc.isIdle(path, 0) || rc.catalog.Skips(path, false) {
			return false
		}
		if (i == 0 || b.files[i].Version != b.files[i-1].Version) && !rc.planner.wouldCreate(b.version(path)) {
			return false
		}
	}
	return true
}

// isNewHere reports whether nothing is synced, recorded or changed at the paths of a bundle.
func (rc *receiver) isNewHere(in *incoming) bool {
	return !slices.ContainsFunc(in.bundle.paths, func(path string) bool {
		return rc.tree.Kind(path) != 0 || rc.at(path).is(unpublished) || rc.catalog.HasLooseRecord(path)
	})
}

// writeBundle writes the files of w's bundle into the temporary directory of w. It runs on a worker. A file that cannot
// be written is added to w.unwritten, to be applied separately. An error is returned only if names clash on this disk,
// or a failed file cannot be removed.
func (rc *receiver) writeBundle(w *groupPath, dir *openDir, arrival folder.Arrival) error {
	b := w.bundle
	w.written = newBundled(len(b.files))
	for i, temp := range b.files.Paths(w.temp) {
		e := b.files[i].Entry()
		blocks, err := transfer.ListOfSmall(b.paths[i], &e, b.contents[i])
		var disk index.Disk
		if err == nil {
			disk, err = rc.writeSmall(dir, temp, &e, b.contents[i])
		}
		if err == nil {
			rc.folder.Adapt(arrival, temp, &disk)
		}
		if err == nil && w.written.add(b.paths[i], b.files[i], disk, blocks, b.contents[i]) {
			continue
		}
		if namesClash(err) {
			return err
		}
		rc.log.Debug("file was not applied with its directory", "path", b.paths[i], "cause", err)
		w.unwritten = append(w.unwritten, b.paths[i])
		if err := rc.removeStagedFile(temp); err != nil {
			return err
		}
	}
	return nil
}

// enqueueUnwritten detaches the bundle from a directory that was just applied, and queues one by one the files of the
// bundle that could not be written.
func (rc *receiver) enqueueUnwritten(w *groupPath) {
	if w.bundle == nil {
		return
	}
	if rc.backlog.detach(w.in); len(w.unwritten) > 0 {
		rc.backlog.enqueueEach(w.bundle, w.unwritten, shareAcks(w.in.acks, len(w.unwritten)))
	}
}

// commitBundle enters the written files of w's bundle into the tree and the records, and announces them to the other
// peers. The files are already in place.
func (rc *receiver) commitBundle(w *groupPath) {
	in, b, done := w.in, w.bundle, w.written
	if b == nil || len(done.Files) == 0 {
		return
	}
	rc.enterBundle(in.path, done, "applied", func(path string, e *merkle.Entry) {
		rc.applier.inheritGroup(path, e)
		rc.mountView.noteArrived(path, e)
		rc.audit.Synced(path, nil, e, e, idOf(b.from[0]), merkle.Component{})
		rc.resume(path)
	})
	now := time.Now()
	for n, path := range done.paths {
		e := done.Files[n].Entry()
		// Inherited metadata can be set only now that the file has a record.
		rc.reportNotInherited(path, rc.metadata.Inherit(path, &e))
		// A write within the same clock tick would not change the mtime, so such a file is read again later.
		if rc.tick.Within(now.UnixNano(), done.Disk(n).MTime) {
			rc.applier.rereadStaged(path, now)
		}
	}
	rc.received.Announce(progress.OfBundle(done.Files))
	rc.received.Finish(progress.OfBundle(done.Files))
	rc.sessions.AnnounceBundle(in.path, done.paths, done.contents, in.further, b.from)
}

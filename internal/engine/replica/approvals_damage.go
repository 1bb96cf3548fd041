package replica

import (
	"errors"
	"fmt"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/inspect/check"
	"resonate/internal/engine/safety/hold"
	"resonate/internal/engine/safety/reread"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
)

// This file recovers from a failed write to the disk. The kernel reports the failure only once. The next sync(2)
// succeeds although the data are lost, and reads succeed while the data are still in the page cache. Later the file
// would have other content, and that would be published as an edit. So:
//
//  1. When the sync before a commit to the index fails, all files of that commit become suspect: they may be damaged.
//     So do those of later commits, up to and including the first one whose sync succeeds.
//  2. After that sync, a worker reads the suspect files from the disk itself.
//  3. A file that differs from its synced entry is held as damaged. Its synced content is restored, from memory if
//     it is still there, and otherwise from a peer.

// rereadState is the progress of checking files for damage after a flush to disk has failed. The files that have to be
// read again are in ledger.reread.
type rereadState struct {
	// unsynced is true if a flush to disk has failed, and no commit to the index has succeeded since.
	unsynced bool
	// reading is true while a worker reads the files that may be damaged.
	reading bool
}

// A syncError reports that what was written may not be on the disk.
type syncError struct {
	dir   string
	cause error
}

func (e *syncError) Error() string { return fmt.Sprintf("sync %s: %v", e.dir, e.cause) }
func (e *syncError) Unwrap() error { return e.cause }

// synced is called with the result of each commit to the index, and the changes in it. After a failed flush to disk, it
// marks their files as possibly damaged. After a successful commit, it starts to read the marked files again.
func (av *approvals) synced(err error, changes []index.Change) {
	d := &av.rereads
	if _, ok := errors.AsType[*syncError](err); ok {
		d.unsynced = true
	}
	if d.unsynced { // the first good commit counts too: its files may predate the failure
		for path := range catalog.Paths(changes) {
			if av.catalog.CurrentDisk(path).Kind == merkle.File && !av.reread.Has(path, reread.FailedSync) {
				av.reread.AfterSync(path) // this is stored, so the file stays suspect after a kill
				av.markChanged(path)
			}
		}
		_ = av.catalog.WriteAhead()
	}
	if err == nil {
		d.unsynced = false
		av.rereadSuspects()
	}
}

// rereadSuspects reads the files that may be damaged on a worker, and passes each result to checkReread on the loop.
func (av *approvals) rereadSuspects() {
	d := &av.rereads
	if d.reading || av.reread.Len(reread.FailedSync) == 0 {
		return
	}
	list := make([]*check.Reread, 0, av.reread.Len(reread.FailedSync))
	for _, path := range av.reread.Below("", reread.FailedSync) {
		it := &check.Reread{Item: check.Recorded(av.catalog, path)}
		if it.Ignored || av.at(path).held != nil || !it.Entry.Live() || it.Entry.Kind != merkle.File || it.Disk.Kind != merkle.File {
			av.trust(path)
			continue
		}
		list = append(list, it)
	}
	d.reading = len(list) > 0
	if !d.reading {
		return
	}
	av.log.Info("a disk write failed: files written since the last successful flush are read again", "files", len(list))
	av.loop.Go(func() {
		for _, it := range list {
			if av.ctx.Err() != nil {
				return
			}
			it.Read(av.folder)
		}
		av.loop.Post(func() {
			d.reading = false
			for _, it := range list {
				av.checkReread(it)
			}
		})
	})
}

// trust removes path from the files that may be damaged because a flush to disk has failed.
func (av *approvals) trust(path string) {
	av.reread.Remove(path, reread.FailedSync)
	av.markChanged(path)
}

// checkReread handles a possibly damaged file that was read from the disk. It trusts an intact file, and restores a
// damaged one. A file that a program or a peer has changed during the read stays suspect, and is read again after the
// next commit.
func (av *approvals) checkReread(it *check.Reread) {
	rec := av.catalog.Record(it.Path)
	switch {
	// An unreadable file is trusted too. The scanner reports it when it next changes.
	case it.Good || it.Err != nil && !errors.Is(it.Err, errChangedHere):
		av.trust(it.Path)
		return
	case it.Err != nil || rec == nil || rec.Disk() != it.Disk || !merkle.SameEntry(av.tree.Get(it.Path), it.Entry) || av.at(it.Path).is(unpublished):
		av.catalog.CommitLater()
		return
	case it.Data == nil && av.tick.IsCoarse() && av.tick.Racy(it.Disk): // a program's write would not show in the times
		av.dropDisk(it.Path) // the file may be an edit, so it is treated as a conflict and both are kept
		av.trust(it.Path)
		av.markForScan(it.Path)
		return
	}
	av.log.Error("the disk lost data written to a file: the synced version is applied again", "path", it.Path)
	attrs := it.Entry.Attributes
	attrs.Content = it.Content.Root()
	av.holdChange(&change{path: it.Path, attrs: &attrs, disk: folder.DiskOf(it.Info), blocks: it.Content, trigger: changecheck.ByScan},
		hold.Hold{Reason: index.HeldDamaged, Reverting: true})
	rec.Distrust()
	av.trust(it.Path)
	av.emitHeld(it.Path)
	av.backlog.fetchFirst(it.Path, it.Data)
}

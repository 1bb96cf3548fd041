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

// A disk reports a failed write only once. The next sync(2) succeeds although the data are lost, and reads succeed
// while the data are in memory. So after an error the node suspects all files that were written since the last good
// sync. After the next good sync it reads them from the disk itself. A file that differs from its synced entry is then
// no edit. The node restores the synced content, from memory if it is still there, or else from a peer.

// rereadState is the loop's state of these suspected files.
type rereadState struct {
	unsynced bool // the last sync has failed
	reading  bool
}

// A syncError reports that what was written may not be on the disk.
type syncError struct {
	dir   string
	cause error
}

func (e *syncError) Error() string { return fmt.Sprintf("sync %s: %v", e.dir, e.cause) }
func (e *syncError) Unwrap() error { return e.cause }

// synced handles the result of a group's sync.
func (av *approvals) synced(err error, changes []index.Change) {
	d := &av.rereads
	if _, ok := errors.AsType[*syncError](err); ok {
		d.unsynced = true
	}
	if d.unsynced { // the first group after the failure, too: its files may have been written before
		for path := range catalog.Paths(changes) {
			if av.catalog.CurrentDisk(path).Kind == merkle.File && !av.reread.Has(path, reread.FailedSync) {
				av.reread.AfterSync(path) // the index has it as suspect, so that a kill changes nothing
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

// rereadSuspects reads the suspected files on another goroutine.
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

// trust ends a suspicion.
func (av *approvals) trust(path string) {
	av.reread.Remove(path, reread.FailedSync)
	av.markChanged(path)
}

// checkReread acts on a suspected file that was read. If it has changed, it is checked again when that is published.
func (av *approvals) checkReread(it *check.Reread) {
	rec := av.catalog.Record(it.Path)
	switch {
	// an unreadable file is reported when it changes
	case it.Good || it.Err != nil && !errors.Is(it.Err, errChangedHere):
		av.trust(it.Path)
		return
	case it.Err != nil || rec == nil || rec.Disk() != it.Disk || !merkle.SameEntry(av.tree.Get(it.Path), it.Entry) || av.at(it.Path).is(unpublished):
		av.catalog.CommitLater()
		return
	case it.Data == nil && av.tick.IsCoarse() && av.tick.Racy(it.Disk): // a program's write would not show in the times
		av.dropDisk(it.Path) // so both versions are kept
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

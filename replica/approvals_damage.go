package replica

import (
	"errors"
	"fmt"

	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/replica/internal/core/safety/hold"
	"resonate/replica/internal/core/safety/reread"
	"resonate/replica/internal/core/state/catalog"
	"resonate/replica/internal/inspect/check"
)

// A disk reports a failed write only once. The next sync(2) succeeds although the data are lost, and reads succeed
// while the data are in memory. So after an error the node doubts all files that were written since the last good sync.
// After the next good sync it reads them from the disk itself. A file that differs from its synced entry is then no
// edit. The node restores the synced content, from memory if it is still there, or else from a peer.

// doubting is the loop's state of these doubts.
type doubting struct {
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
func (r *Replica) synced(err error, changes []index.Change) {
	var failed *syncError
	d := &r.doubts
	if errors.As(err, &failed) {
		d.unsynced = true
	}
	if d.unsynced { // the first group after the failure, too: its files may have been written before
		for path := range catalog.Paths(changes) {
			if r.catalog.CurrentDisk(path).Kind == merkle.File && !r.reread.Has(path, reread.FailedSync) {
				r.reread.AfterSync(path) // the index has it as suspect, so that a kill changes nothing
				r.markChanged(path)
			}
		}
		_ = r.catalog.WriteAhead()
	}
	if err == nil {
		d.unsynced = false
		r.readDoubted()
	}
}

// readDoubted reads the doubted files on another goroutine.
func (r *Replica) readDoubted() {
	d := &r.doubts
	if d.reading || r.reread.Len(reread.FailedSync) == 0 {
		return
	}
	list := make([]*check.Doubt, 0, r.reread.Len(reread.FailedSync))
	for _, path := range r.reread.Below("", reread.FailedSync) {
		it := &check.Doubt{Item: check.Recorded(r.catalog, path)}
		if it.Ignored || r.at(path).held != nil || !it.Entry.Live() || it.Entry.Kind != merkle.File || it.Disk.Kind != merkle.File {
			r.trust(path)
			continue
		}
		list = append(list, it)
	}
	d.reading = len(list) > 0
	if !d.reading {
		return
	}
	r.log.Info("a disk write failed: files written since the last successful flush are read again", "files", len(list))
	r.loop.Go(func() {
		for _, it := range list {
			if r.ctx.Err() != nil {
				return
			}
			it.Read(r.folder)
		}
		r.loop.Post(func() {
			d.reading = false
			for _, it := range list {
				r.judgeDoubt(it)
			}
		})
	})
}

// trust ends a doubt.
func (r *Replica) trust(path string) {
	r.reread.Remove(path, reread.FailedSync)
	r.markChanged(path)
}

// judgeDoubt acts on a doubted file that was read. If it has changed, it is checked again when that is published.
func (r *Replica) judgeDoubt(it *check.Doubt) {
	rec := r.catalog.Record(it.Path)
	switch {
	// an unreadable file is reported when it changes
	case it.Good || it.Err != nil && !errors.Is(it.Err, errChangedHere):
		r.trust(it.Path)
		return
	case it.Err != nil || rec == nil || rec.Disk() != it.Disk || !merkle.SameEntry(r.tree.Get(it.Path), it.Entry) || r.at(it.Path).is(unpublished):
		r.catalog.CommitLater()
		return
	case it.Data == nil && r.tick.IsCoarse() && r.tick.Racy(it.Disk): // a program's write would not show in the times
		r.dropDisk(it.Path) // so both versions are kept
		r.trust(it.Path)
		r.markForScan(it.Path)
		return
	}
	r.log.Error("the disk lost data written to a file: the synced version is applied again", "path", it.Path)
	attrs := it.Entry.Attributes
	attrs.Content = it.Content.Root()
	r.holdChange(&change{path: it.Path, attrs: &attrs, disk: folder.DiskOf(it.Info), blocks: it.Content, scan: true},
		hold.Hold{Reason: index.HeldDamaged, Reverting: true})
	rec.Distrust()
	r.trust(it.Path)
	r.emitHeld(it.Path)
	r.fetchFirst(it.Path, it.Data)
}

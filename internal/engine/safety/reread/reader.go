package reread

import (
	"math"
	"sync/atomic"
	"time"

	"log/slog"

	"resonate/internal/control"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
)

// This file hashes all files again in the background after an unclean boot, and resumes after a restart. queue.go says
// why.

// A Reader is a Queue that hashes files again in the background after an unclean boot. It only compares hashes, and
// leaves a file that differs to the scan. Set its exported fields, and call Begin. The loop owns it.
type Reader struct {
	Queue
	Folder  *folder.Folder
	Catalog *catalog.Catalog
	Loop    *loop.Loop
	Log     *slog.Logger

	loaded  bool
	wanted  bool          // there were files to read when this run started
	upTo    int64         // files with a later mtime have been read already
	batch   []string      // the paths that a worker is reading
	hashes  []merkle.Hash // the hashes of batch; nil until the worker has finished
	partial atomic.Int64  // how many bytes of batch have been read
}

// Begin decides what is to be read: all files after an unclean boot, else those that the last run did not get to.
func (x *Reader) Begin(meta index.Meta, unclean bool) {
	x.wanted, x.upTo = meta.Rereading, meta.RereadUpTo
	if unclean {
		x.wanted, x.upTo = true, math.MaxInt64
	}
}

// Save notes in meta where the next run is to continue.
func (x *Reader) Save(meta *index.Meta) {
	meta.RereadUpTo, meta.Rereading = x.upTo, x.wanted
	if x.loaded {
		meta.RereadUpTo, meta.Rereading = x.boot.position()
	}
}

// Load fills the queue, once the records are recovered.
func (x *Reader) Load() {
	if x.loaded = true; !x.wanted {
		return
	}
	var files []recordedFile
	for path, rec := range x.Catalog.AllRecords() {
		if rec.HoldsSyncedFile() && rec.Size > 0 && rec.MTime <= x.upTo {
			files = append(files, recordedFile{Path: path, MTime: rec.MTime, Size: rec.Size})
		}
	}
	x.boot = newBacklog(files)
	if len(files) > 0 {
		x.Log.Info("the machine was not shut down cleanly: files are read again in the background", "files", len(files))
	}
}

// NextBatch collects the result of the last batch, and starts to read the next. Call it only after the first scan has
// ended. It returns the files whose content differs from the tree. They have left the queue, so the caller must mark
// their records for rereading before the next commit, or a crash would forget them.
func (x *Reader) NextBatch(now time.Time) (differing []string) {
	if x.hashes != nil && x.Loop.Context().Err() == nil {
		for i, path := range x.batch {
			queued := x.boot.Remove(path)
			if e := x.Catalog.Tree.Get(path); queued && (!e.Live() || e.Content != x.hashes[i]) {
				differing = append(differing, path)
			}
		}
		x.batch, x.hashes = nil, nil
		x.partial.Store(0)
		x.Catalog.CommitLater() // saves the position
		if x.boot.Len() == 0 {
			x.Log.Info("all files have been read again")
		}
	}
	if x.batch == nil && x.boot.Len() > 0 {
		batch := x.boot.batch(now)
		x.batch = batch
		x.Loop.Go(func() {
			hashes := x.read(batch)
			x.Loop.Post(func() { x.hashes = hashes })
		})
	}
	return differing
}

// read returns the hashes of files, zero for those that it cannot read. It runs on a worker, at low I/O priority.
func (x *Reader) read(paths []string) []merkle.Hash {
	defer x.Folder.Turn.Last()()
	hashes := make([]merkle.Hash, len(paths))
	var buf []byte
	for i, path := range paths {
		if x.Folder.Root.At("reread.open") != nil {
			continue
		}
		f, err := x.Folder.Root.Open(path)
		if err != nil {
			continue
		}
		var list merkle.BlockList
		if list, buf, err = merkle.SplitFile(x.Folder.Reader(x.Loop.Context(), f, false).Counting(x.count), buf); err == nil {
			hashes[i] = list.Root()
		}
		f.Close()
	}
	return hashes
}

// count counts the bytes that are read.
func (x *Reader) count(n int) error {
	x.partial.Add(int64(n))
	return nil
}

// Report describes the progress, or returns nil if nothing is left.
func (x *Reader) Report(now time.Time) *control.Progress {
	return x.boot.progress(x.partial.Load(), now)
}

package replica

import (
	"math"
	"sync/atomic"
	"time"

	"resonate/control"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/replica/internal/catalog"
	"resonate/replica/internal/reread"
)

// A rereader reads all files again after an unclean boot, in the background: see package reread. It only compares
// hashes. A file that differs, or that something depends on, goes to the ordinary readers like one that a scan has
// found. The loop owns it.
type rereader struct {
	reread.Queue
	r       *Replica     // nil until load
	wanted  bool         // at the start
	upTo    int64        // then: files with a later mtime were done
	reading bool         // a batch
	partial atomic.Int64 // how many bytes of it are read
}

// begin decides what is to be read: all files after an unclean boot, else those that the last run did not get to.
func (x *rereader) begin(meta index.Meta, unclean bool) {
	x.wanted, x.upTo = meta.Rereading, meta.RereadUpTo
	if unclean {
		x.wanted, x.upTo = true, math.MaxInt64
	}
}

// save notes in meta where the next run is to continue.
func (x *rereader) save(meta *index.Meta) {
	meta.RereadUpTo, meta.Rereading = x.upTo, x.wanted
	if x.r != nil {
		meta.RereadUpTo, meta.Rereading = x.Position()
	}
}

// load fills the queue, once the records are recovered.
func (x *rereader) load(r *Replica) {
	if x.r = r; !x.wanted {
		return
	}
	var files []reread.File
	for path, rec := range r.catalog.AllRecords() {
		if holdsAgreedFile(rec) && rec.Size > 0 && rec.MTime <= x.upTo {
			files = append(files, reread.File{Path: path, MTime: rec.MTime, Size: rec.Size})
		}
	}
	if x.Queue = reread.New(files); len(files) > 0 {
		r.log.Info("the machine was not shut down cleanly: files are read again in the background", "files", len(files))
	}
}

// holdsAgreedFile reports whether a record says that the agreed version of a file is on disk.
func holdsAgreedFile(rec *catalog.Record) bool {
	return rec != nil && rec.Kind == merkle.File && !rec.Ignored && !rec.Behind
}

// tend starts to read the next batch, once the first scan has ended.
func (x *rereader) tend(now time.Time) {
	r := x.r
	if x.Len() == 0 || x.reading || !r.scanned {
		return
	}
	x.reading = true
	paths := x.Batch(now)
	r.loop.Go(func() {
		found := x.read(paths)
		r.loop.Post(func() {
			if x.reading = false; r.ctx.Err() == nil {
				x.compare(paths, found)
			}
		})
	})
}

// read returns the hashes of files, zero for those that it cannot read. It runs beside the loop, and lets all other
// users of the disk go first.
func (x *rereader) read(paths []string) []merkle.Hash {
	r := x.r
	defer r.folder.Turn.Last()()
	hashes := make([]merkle.Hash, len(paths))
	var buf []byte
	for i, path := range paths {
		if r.root.At("reread.open") != nil {
			continue
		}
		f, err := r.root.Open(path)
		if err != nil {
			continue
		}
		var list merkle.BlockList
		if list, buf, err = merkle.SplitFile(r.folder.Reader(r.ctx, f, false).Counting(x.count), buf); err == nil {
			hashes[i] = list.Root()
		}
		f.Close()
	}
	return hashes
}

// count counts the bytes that are read.
func (x *rereader) count(n int) error {
	x.partial.Add(int64(n))
	return nil
}

func (x *rereader) progress(now time.Time) *control.Progress {
	return x.Progress(x.partial.Load(), now)
}

// compare takes in the hashes of a batch.
func (x *rereader) compare(paths []string, found []merkle.Hash) {
	r := x.r
	x.partial.Store(0)
	for i, path := range paths {
		if e := r.tree.Get(path); e.Live() && e.Content == found[i] {
			x.Remove(path)
		} else {
			x.readNow(path)
		}
	}
	r.catalog.CommitLater() // the position
	if x.Len() == 0 {
		r.log.Info("all files have been read again")
	}
}

// readNow hands a file to the ordinary readers if it is still queued, and reports whether it was. Its record then says
// that it must be read, so a restart does not skip it while its change waits to be published.
func (x *rereader) readNow(path string) bool {
	r := x.r
	if !x.Remove(path) {
		return false
	}
	if r.catalog.CommitLater(); holdsAgreedFile(r.catalog.Record(path)) {
		r.doubtContent(path)
		r.touch(path)
		r.look(path, true)
	}
	return true
}

// below returns the queued files at and below a path.
func (x *rereader) below(path string) []string { return x.Matching(folder.Below(path)) }

package replica

import (
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"resonate/beneath"
	"resonate/merkle"
)

// A mount knows exactly which bytes it writes. So when a long file has changed through the mount, the node reads only
// the blocks around the change, and keeps the rest of the old block list. That is right only if no other program writes
// to the file. The kernel reports other writers, and the file's times must agree. In any doubt the node reads the whole
// file.

const (
	minSpanned  = 1 << 20     // bytes; a shorter file is read whole
	maxSpanned  = 16          // files that are tracked at a time
	spannedRest = time.Second // a file that was written more recently is not dropped for another
	maxSpans    = 1024        // of a file; where there are more, it is read whole
	maxSpanList = 1 << 18     // blocks, some 32 GiB; of a longer file the list is not kept, and it is read whole
	spannedPart = 4           // if more than 1/spannedPart was written, all processors read the whole file
)

// spanned are the long files that a mount has written to lately. It is safe for concurrent use.
type spanned struct {
	mu    sync.Mutex
	files []*spannedFile // the one that was written to last comes last
	ended bool
}

// A spannedFile is one such file, known by its inode. Its content differs from the old content only in spans.
type spannedFile struct {
	lookout *beneath.Lookout
	closed  bool         // lookout is closed
	now     beneath.Info // when the mount last wrote to it, or it was read
	used    time.Time
	writes  int // how often the mount has written to it

	blocks merkle.BlockList // the old content; nil: unknown, unless from leads to it
	from   beneath.Info     // the old state, for which a record may exist; zero: unknown
	spans  []merkle.Span
}

// recordedBlocks are the blocks that a file had in the state from.
type recordedBlocks struct {
	from   beneath.Info
	blocks merkle.BlockList
}

// Opens is called by a mount before it opens a file for writing. file is a read-only descriptor.
func (r *Replica) Opens(file int) { r.spanned.opens(file) }

// Written is called by a mount after it has changed the bytes from start to end. The mount must call it before it
// closes the descriptor that it wrote to.
func (r *Replica) Written(file int, start, end int64) {
	r.spanned.written(file, merkle.Span{Start: start, End: end})
}

func (s *spanned) opens(file int) {
	info, err := beneath.InfoOf(file)
	if err != nil || info.Size < minSpanned {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.find(info)
	if f != nil && sameVersion(f.now, info) {
		return
	}
	if f == nil {
		f = s.add(file)
	}
	if f == nil {
		return
	}
	f.forget()
	if _, gone := f.lookout.Others(); gone {
		s.drop(f)
		return
	}
	if beneath.NobodyWrites(file) {
		if info, err = beneath.InfoOf(file); err == nil {
			f.from, f.now = info, info
		}
	}
}

func (s *spanned) written(file int, span merkle.Span) {
	s.mu.Lock() // before the stat, so that the latest stat wins
	defer s.mu.Unlock()
	info, err := beneath.InfoOf(file)
	if err != nil {
		s.dropAll()
		return
	}
	f := s.find(info)
	if f == nil && info.Size >= minSpanned {
		f = s.add(file) // its content is known after the next read
	}
	if f == nil {
		return
	}
	f.now, f.used = info, time.Now()
	f.writes++
	if f.blocks != nil || f.from != (beneath.Info{}) {
		f.note(span)
	}
	i := slices.Index(s.files, f)
	s.files = append(slices.Delete(s.files, i, i+1), f)
}

// note adds a span. A program mostly goes on where it was.
func (f *spannedFile) note(span merkle.Span) {
	if span.Start >= span.End {
		return
	}
	if n := len(f.spans); n > 0 {
		if last := &f.spans[n-1]; span.Start <= last.End && last.Start <= span.End {
			last.Start, last.End = min(last.Start, span.Start), max(last.End, span.End)
			return
		}
	}
	if f.spans = append(f.spans, span); len(f.spans) > maxSpans {
		f.forget()
	}
}

// forget notes that it is not known what the file holds, until it was read whole.
func (f *spannedFile) forget() { f.blocks, f.from, f.spans = nil, beneath.Info{}, nil }

// find returns what is known of a file, or nil. The caller holds the mutex, as for add, drop and dropAll.
func (s *spanned) find(info beneath.Info) *spannedFile {
	for _, f := range slices.Backward(s.files) {
		if f.now.Inode == info.Inode && f.now.Device == info.Device {
			return f
		}
	}
	return nil
}

// add begins to track an open file. It returns nil if it cannot watch for other writers, or tracks too many files.
func (s *spanned) add(file int) *spannedFile {
	info, err := beneath.InfoOf(file)
	if err != nil || info.Links == 0 || s.ended {
		return nil
	}
	if len(s.files) >= maxSpanned {
		if time.Since(s.files[0].used) < spannedRest {
			return nil
		}
		s.drop(s.files[0])
	}
	lookout, err := beneath.LookOut(file)
	if err != nil {
		return nil
	}
	f := &spannedFile{lookout: lookout, now: info, used: time.Now()}
	s.files = append(s.files, f)
	return f
}

func (s *spanned) drop(f *spannedFile) {
	f.lookout.Close()
	f.closed = true
	s.files = slices.DeleteFunc(s.files, func(o *spannedFile) bool { return o == f })
}

func (s *spanned) dropAll() {
	for len(s.files) > 0 {
		s.drop(s.files[0])
	}
}

// end is called when nothing is read any more.
func (s *spanned) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropAll()
	s.ended = true
}

// sameVersion tells whether a file was not touched between two looks at it, as far as its times tell.
func sameVersion(a, b beneath.Info) bool {
	return a.Inode == b.Inode && a.Device == b.Device && a.Size == b.Size && a.MTime == b.MTime && a.CTime == b.CTime
}

// asks returns the state of a file before the mount wrote to it, if a record of that state would shorten the read.
func (s *spanned) asks(info beneath.Info) (from beneath.Info, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.find(info)
	if f == nil || f.blocks != nil || f.from == (beneath.Info{}) {
		return from, false
	}
	return f.from, true
}

// recordedFor returns the blocks that a file had before the mount wrote to it, if the record surely has that state.
func (r *Replica) recordedFor(path string, info beneath.Info) *recordedBlocks {
	from, ok := r.spanned.asks(info)
	if !ok {
		return nil
	}
	known := r.knownAt(path)
	if known == nil || !known.Is(from) {
		return nil
	}
	list, err := r.catalog.BlockList(path)
	if err != nil || list.Size() != from.Size || list.Root() != known.Content {
		return nil
	}
	return &recordedBlocks{from, list}
}

// A spanRead is one read of a tracked file. It is nil for any other file.
type spanRead struct {
	of     *spannedFile
	writes int
	old    merkle.BlockList // nil: all is to be read
	spans  []merkle.Span
}

// reads is called before a file is read, and finds out how much of it has to be.
func (s *spanned) reads(file *beneath.Reader, recorded *recordedBlocks) *spanRead {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.find(file.Opened())
	if f == nil || !beneath.NobodyWrites(file.Descriptor()) { // from now on all that was written before is known
		return nil
	}
	others, gone := f.lookout.Others()
	if gone {
		s.drop(f)
		return nil
	}
	info, err := file.Stat()
	if err != nil {
		return nil
	}
	if others || !sameVersion(f.now, info) {
		f.forget()
		f.now = info
	}
	read := &spanRead{of: f, writes: f.writes, old: f.blocks}
	if read.old == nil && recorded != nil && recorded.from == f.from {
		read.old = recorded.blocks
	}
	read.spans = slices.Clone(f.spans)
	if !few(read.spans, info.Size) {
		read.old = nil
	}
	return read
}

// few tells whether spans are a small part of a file.
func few(spans []merkle.Span, size int64) bool {
	var sum int64
	for _, s := range spans {
		sum += max(0, min(s.End, size)-s.Start)
	}
	return sum <= size/spannedPart
}

// recuts tells whether only a part is to be read.
func (read *spanRead) recuts() bool { return read != nil && read.old != nil }

// recut reads only around the spans. It returns no blocks if the file has become shorter, so it is read again.
func (read *spanRead) recut(source io.ReaderAt, size int64) (merkle.BlockList, error) {
	list, err := merkle.Recut(source, size, read.old, read.spans)
	if errors.Is(err, io.EOF) {
		return nil, nil
	}
	return list, err
}

// wasRead is called after a file was read. If any program may have written to it meanwhile, a partial read must be
// repeated, whatever the file's times say.
func (s *spanned) wasRead(read *spanRead, res *hashResult) {
	if read == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	f := read.of
	quiet := !f.closed && f.writes == read.writes
	if quiet {
		if others, gone := f.lookout.Others(); others || gone {
			f.forget()
			quiet = false
		}
	}
	switch {
	case !quiet || !sameVersion(f.now, res.info):
		res.stable = res.stable && !read.recuts()
	case res.stable && len(res.blocks) <= maxSpanList:
		f.blocks, f.from, f.spans = res.blocks, beneath.Info{}, nil
	}
}

package transfer

import (
	"io"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"resonate/merkle"
	"resonate/pkg/encoding/delta"
	"resonate/pkg/fs/safefs"
	"resonate/syncproto"
)

// A block that is not on this disk often resembles a part of the file that it replaces. The peer then sends only the
// difference. This file says which part that is. Nothing depends on it being the right one: each block is verified.

// A blockStream is one stream to a source.
type blockStream struct {
	*syncproto.Fetcher
	differences bool        // see Link.Differences
	isMetered   func() bool // see Link.Metered
}

func (s blockStream) metered() bool { return s.isMetered != nil && s.isMetered() }

// fetch is syncproto.Fetcher.Differences, for any source.
func (s blockStream) fetch(wants []syncproto.Want, old func(i int) []byte, got func(i int, data []byte, sent int, err error) error) error {
	if s.differences {
		return s.Differences(wants, old, got)
	}
	return s.Blocks(wants, func(i int, data []byte, err error) error { return got(i, data, len(data), err) })
}

// oldVersions reads the files that the jobs of one batch replace. It is not safe for concurrent use.
type oldVersions struct {
	root *safefs.Root
	buf  *[]byte // has what was read last, and room for more
}

var oldBuffers = sync.Pool{New: func() any { return new([]byte) }}

func (r *Receiver) openOldVersions() oldVersions {
	return oldVersions{r.o.Folder.Root, oldBuffers.Get().(*[]byte)}
}

// read returns the start of the file that a job replaces, or nil. That is valid until close.
func (o oldVersions) read(j *Job) []byte {
	if !j.Replaces || j.Entry.Size < delta.MinSize {
		return nil
	}
	f, err := o.root.Open(j.Path)
	if err != nil {
		return nil
	}
	defer f.Close()
	size := int(min(f.Opened().Size, j.Entry.Size+maxShift(j.Entry.Size)))
	if size < minOld {
		return nil
	}
	buf := *o.buf
	if cap(buf)-len(buf) < size {
		buf = make([]byte, 0, max(size, batchBytes))
	}
	n, _ := f.ReadAt(buf[len(buf):len(buf)+size], 0)
	*o.buf = buf[:len(buf)+n]
	return (*o.buf)[len(buf):]
}

func (o oldVersions) close() {
	*o.buf = (*o.buf)[:0]
	oldBuffers.Put(o.buf)
}

// minOld is the least number of old bytes that are of use.
const minOld = delta.MinSize / 2

// maxShift is how far around the place of a block its old bytes are looked for. It bounds the memory for them.
func maxShift(size int64) int64 { return min(size, (delta.MaxOld-merkle.MaxBlock)/2) }

// readSpan returns nil for a span that is too short to be of use, or cannot be read.
func readSpan(f io.ReaderAt, s merkle.Span) []byte {
	if s.End-s.Start < minOld {
		return nil
	}
	data := make([]byte, s.End-s.Start)
	n, _ := f.ReadAt(data, s.Start)
	return data[:n]
}

// An oldFile is the file that a long job replaces. The zero value is none.
type oldFile struct {
	file    *os.File
	spans   map[int]merkle.Span // by the index of a new block
	useless atomic.Int32        // blocks in a row that have come whole
}

// choose takes f, which has the blocks old, unless it is nil or a file was chosen already. list has the new blocks.
func (o *oldFile) choose(f *os.File, old, list merkle.BlockList) {
	if o.file == nil && f != nil {
		o.file, o.spans = f, changedSpans(old, list)
	}
}

// After maxUseless blocks that had nothing in common with the old file, only one in so many is still tried.
const maxUseless = 16

// read returns the old bytes for a block, or nil.
func (o *oldFile) read(block int) []byte {
	if o.useless.Load() >= maxUseless && block%maxUseless != 0 {
		return nil
	}
	return readSpan(o.file, o.spans[block])
}

// noteSent notes how many bytes the peer has sent for a block.
func (o *oldFile) noteSent(sent, size int) {
	if sent < size {
		o.useless.Store(0)
	} else {
		o.useless.Add(1)
	}
}

// changedSpans returns, for each block of list that old lacks, where its bytes probably were. A run of such blocks has
// replaced the old blocks that follow the last common one, up to the next that is kept.
func changedSpans(old, list merkle.BlockList) map[int]merkle.Span {
	index, kept := make(map[merkle.Hash]int, len(old)), make(map[merkle.Hash]bool, len(list))
	for i, b := range slices.Backward(old) {
		index[b.Hash] = i
	}
	for _, b := range list {
		_, kept[b.Hash] = index[b.Hash]
	}
	spans, offsets := make(map[int]merkle.Span), append(offsetsOf(old), old.Size())
	for i, next := 0, 0; i < len(list); { // next is the old block that would follow
		if kept[list[i].Hash] {
			if next == len(old) || old[next].Hash != list[i].Hash {
				next = index[list[i].Hash]
			}
			i, next = i+1, next+1
			continue
		}
		first, from := i, offsets[next]
		for i < len(list) && !kept[list[i].Hash] {
			i++
		}
		for next < len(old) && !kept[old[next].Hash] {
			next++
		}
		addSpans(spans, first, list[first:i], merkle.Span{Start: from, End: offsets[next]})
	}
	return spans
}

// addSpans shares out the old bytes that a run of blocks has replaced. The run begins with the block first. Bytes have
// moved by at most as much as the run has grown or shrunk, unless an insertion and a removal cancel out.
func addSpans(spans map[int]merkle.Span, first int, run merkle.BlockList, replaced merkle.Span) {
	growth, at := run.Size()-(replaced.End-replaced.Start), replaced.Start
	for i, b := range run {
		size := int64(b.Size)
		shift := min(max(growth, -growth), maxShift(size))
		if s := (merkle.Span{Start: max(at-shift, replaced.Start), End: min(at+size+shift, replaced.End)}); s.Start < s.End {
			spans[first+i] = s
		}
		at += size
	}
}

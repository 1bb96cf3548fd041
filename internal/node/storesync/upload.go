package storesync

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"resonate/internal/store/format"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file uploads file contents for a write (write.go). A long upload is divided into time slices, with a head after
// each. packer.go sends the packs, and priority.go lets small changes go first.

// An upload stores the blocks of some files of the replica's tree, unless a machine's snapshot has them already.
type upload struct {
	s      *Store
	packer *packer
	files  syncproto.Source
	lists  map[merkle.Hash]merkle.BlockList // of the contents with several blocks that were read
	until  time.Time                        // when the time slice ends; zero for an upload without a limit
	busy   bool                             // some block of the files so far has gone to the packer
	buffer []byte
}

// These errors end one time slice of a long upload, which is continued later.
var (
	errOutOfTime  = errors.New("time for a head")
	errNewerFirst = errors.New("newer changes go first")
)

// flushSlice is how long an upload runs between two heads during Store.Flush, which may be given up at any time.
const flushSlice = time.Second

func (s *Store) newUpload(p *packer, lists map[merkle.Hash]merkle.BlockList) *upload {
	return &upload{s: s, packer: p, files: s.o.Replica.Contents(), lists: lists}
}

// upload uploads the contents at some paths, as far as this machine has them, and adds their block lists to lists. It
// reports whether it has tried all.
func (s *Store) upload(ctx context.Context, paths []string, lists map[merkle.Hash]merkle.BlockList) (finished bool, err error) {
	defer s.showUpload(paths)()
	if s.bulk.err != nil { // an upload has failed during a play
		return false, s.bulk.err
	}
	brief := s.urgent || s.interrupted && !s.isFlushing()
	long := s.total > longUpload*s.expressSize() && len(s.own().head.Segments) > 0
	var express []string
	if brief || long && !s.overtook {
		express = s.chooseExpress(paths)
	}
	if s.urgent && s.isFlushing() && slices.ContainsFunc(paths, s.hasChanged) {
		s.restartBulk(ctx)
	}
	if s.overtook = false; brief || len(express) > 0 {
		s.overtook = len(express) < len(paths)
		return !s.overtook, s.uploadExpress(ctx, express, lists)
	}
	defer s.bulk.settle()
	if err = s.newUpload(s.bulk, lists).slice(ctx, paths); err == errOutOfTime {
		return false, nil
	}
	return true, err
}

// hasChanged reports whether the replica's tree has another version of a path than this machine's head.
func (s *Store) hasChanged(path string) bool { return s.mirror.State(path) != s.own().tree.State(path) }

// showUpload shows the upload of paths in the status until end is called.
func (s *Store) showUpload(paths []string) (end func()) {
	left := s.showPending(paths)
	if s.total = max(s.total, left.Bytes); !s.unfinished {
		s.total = left.Bytes
	}
	end = s.begin(uploading, s.total)
	s.update(func(status *Status) { status.Done = s.total - left.Bytes })
	return end
}

// slice uploads files for about half of Options.Poll, and returns errOutOfTime if some are left. The caller then writes
// a head, so that other machines get the files that are complete. Small files go first. If any of them were uploaded,
// it stops before the first large file. It does not update the index of blocks.
func (u *upload) slice(ctx context.Context, paths []string) error {
	if u.until = time.Now().Add(u.s.o.Poll / 2); u.s.isFlushing() {
		u.until = time.Now().Add(flushSlice)
	}
	var small, large []string
	for _, path := range paths {
		if u.s.mirror.Get(path).Size > format.MaxPack {
			large = append(large, path)
		} else {
			small = append(small, path)
		}
	}
	for i, path := range append(small, large...) {
		if i == len(small) && u.busy {
			return cmp.Or(u.finish(ctx), errOutOfTime)
		}
		if err := cmp.Or(context.Cause(ctx), u.addFile(ctx, path, u.s.mirror.Get(path))); err != nil {
			return err
		}
	}
	return u.finish(ctx)
}

// finish sends the last pack, and waits for all.
func (u *upload) finish(ctx context.Context) error {
	if u.packer.filling.Size() > 0 {
		if err := u.await(ctx, parallelPacks-1); err != nil {
			return err
		}
		u.packer.send()
	}
	return u.await(ctx, 0)
}

// await waits until at most n packs are being uploaded, or the time until the next head is over. After a failure it
// waits for all.
func (u *upload) await(ctx context.Context, n int) error {
	p := u.packer
	for p.running > n || p.running > 0 && p.err != nil {
		if p.err == nil && len(p.stored) > 0 && time.Now().After(u.until) {
			return errOutOfTime
		}
		select {
		case r := <-p.results:
			p.receive(r)
		case <-u.s.interrupt:
			// The interrupt may also have been raised for the changes of this very upload.
			if u.s.isFlushing() || u.s.hasNewChanges(ctx) {
				u.s.urgent = true
				return errNewerFirst
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return p.err
}

// addFile adds the blocks of a file. It skips a file that has changed, or is not on this machine.
func (u *upload) addFile(ctx context.Context, path string, e *merkle.Entry) error {
	f, err := u.files.OpenContent(path, e.Content)
	if err != nil {
		return nil
	}
	defer f.Close()
	list, whole := u.blocksOf(path, e, f)
	if len(list) > 1 {
		u.lists[e.Content] = list
	}
	var offset int64
	for _, b := range list {
		at := offset
		offset += int64(b.Size)
		var data []byte
		switch key := keyOf(b); {
		case u.s.index.offers(key):
			u.s.advance(int64(b.Size))
			continue
		case u.packer.added[key]:
			u.busy = true
			continue
		case whole != nil:
			data = whole[at:offset]
		default:
			if data = u.read(f, at, int(b.Size)); data == nil || merkle.HashBlock(data) != b.Hash {
				return nil
			}
		}
		if u.busy = true; !u.until.IsZero() && u.packer.isFull(len(data)) {
			if err := u.await(ctx, parallelPacks-1); err != nil {
				return err
			}
		}
		if err := u.packer.add(b, data); err != nil {
			return err
		}
	}
	return nil
}

// blocksOf returns the blocks of a file, or nil if it does not have the content of e. It reads a small file at once,
// and also returns its verified bytes.
func (u *upload) blocksOf(path string, e *merkle.Entry, f syncproto.Content) (list merkle.BlockList, whole []byte) {
	if e.Size <= merkle.MaxBlock {
		whole = u.read(f, 0, int(e.Size))
		list = merkle.BlocksIn(whole)
	} else if list = u.s.list(e.Content); list == nil {
		list, _ = u.files.List(path, e.Content)
	}
	if list.Root() != e.Content {
		return nil, nil
	}
	return list, whole
}

// read returns some bytes of a file, or nil. They are valid until the next call.
func (u *upload) read(f syncproto.Content, offset int64, size int) []byte {
	u.buffer = slices.Grow(u.buffer[:0], size)[:size]
	if n, _ := f.ReadAt(u.buffer, offset); n < size {
		return nil
	}
	return u.buffer
}

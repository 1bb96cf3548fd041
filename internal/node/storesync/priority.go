package storesync

import (
	"cmp"
	"context"
	"slices"

	"resonate/internal/store/format"
	"resonate/merkle"
)

// This file lets small changes overtake a long upload (see preempt.go). They go into an express pack, which is uploaded
// in parallel with the running ones, and a head follows at once.

const (
	minExpress = 256 << 10 // the least limit for an upload of small changes, even on a slow line
	tinyChange = 64 << 10  // changes of up to this many bytes are preferred
	longUpload = 8         // small changes overtake an upload of more than this many times expressSize
)

// expressSize returns how many bytes of small changes may be uploaded ahead of a long upload: about as many as take one
// second.
func (s *Store) expressSize() int64 { return min(max(int64(s.rate), minExpress), format.MaxPack) }

// A candidate is a file that may be uploaded ahead of a long upload.
type candidate struct {
	path  string
	rank  int // the lowest goes first
	bytes int64
	mtime int64
}

// chooseExpress returns the paths to upload ahead of a long upload, up to expressSize bytes. It prefers files that have
// changed since the last head, then tiny changes, and then recent ones. Files that the last head already has without
// their contents are included only if long work was interrupted for this write (s.urgent).
func (s *Store) chooseExpress(paths []string) (chosen []string) {
	var all []candidate
	room := s.expressSize()
	for _, path := range paths {
		e, stored := s.mirror.Get(path), s.own().tree.Get(path)
		c := candidate{path: path, bytes: e.Size, mtime: e.MTime}
		switch {
		case !hasContent(stored):
		case stored.Content != e.Content:
			c.bytes = s.sizeOfEdit(path, e)
		case !s.urgent:
			continue
		default:
			c.rank = 2
		}
		if c.bytes > tinyChange {
			c.rank++
		}
		all = append(all, c)
	}
	slices.SortStableFunc(all, func(a, b candidate) int { return cmp.Or(a.rank-b.rank, cmp.Compare(b.mtime, a.mtime)) })
	for _, c := range all {
		if c.bytes <= room {
			chosen, room = append(chosen, c.path), room-c.bytes
		}
	}
	return chosen
}

// sizeOfEdit returns how many bytes of a file have to be uploaded.
func (s *Store) sizeOfEdit(path string, e *merkle.Entry) int64 {
	bytes := e.Size
	if bytes > minExpress {
		list, _ := s.o.Replica.Contents().List(path, e.Content) // without a list, the whole size counts
		for _, b := range list {
			if s.index.offers(keyOf(b)) {
				bytes -= int64(b.Size)
			}
		}
	}
	return bytes
}

// uploadExpress uploads a few files, without waiting for other packs.
func (s *Store) uploadExpress(ctx context.Context, paths []string, lists map[merkle.Hash]merkle.BlockList) (err error) {
	u := s.newUpload(s.newPacker(ctx), lists)
	for i := 0; i < len(paths) && err == nil; i++ {
		err = u.addFile(ctx, paths[i], s.mirror.Get(paths[i]))
	}
	return cmp.Or(u.packer.close(), err)
}

package storesync

import (
	"cmp"
	"context"
	"slices"

	"resonate/internal/store/format"
	"resonate/merkle"
)

// Small changes overtake a long upload: they get a pack of their own beside those that are under way, and a head.

const (
	minExpress = 256 << 10 // bytes of such a pack that any line has time for
	tinyChange = 64 << 10  // bytes of a change that is preferred to later ones
	longUpload = 8         // an upload is long if it would fill that many such packs
)

// expressSize returns how many bytes may overtake: what takes about a second.
func (s *Store) expressSize() int64 { return min(max(int64(s.rate), minExpress), format.MaxPack) }

// A candidate is a file that may overtake.
type candidate struct {
	path  string
	rank  int // the lowest goes first
	bytes int64
	mtime int64
}

// chooseExpress returns those of paths that go first: the ones that have changed since the last head, the tiny ones,
// and the latest. Unless a head is urgent, only the first kind counts.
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
		list, _ := s.o.Replica.Contents().List(path, e.Content) // else all of it counts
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

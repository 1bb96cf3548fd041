package store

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

// An upload stores the blocks of some files of the mirror that no head offers. After half a poll it finishes its packs,
// which takes up to another half, and stops for a head. So other machines get what is complete, and changes of both
// sides need not wait for the rest.
type upload struct {
	s      *Store
	packer *packer
	files  syncproto.Source
	lists  map[merkle.Hash]merkle.BlockList // of the contents with several blocks that were read
	until  time.Time
	buffer []byte
}

// errOutOfTime stops an upload that is to be continued.
var errOutOfTime = errors.New("time for a head")

// upload uploads the contents at some paths, as far as this machine has them, and adds their block lists to lists. It
// reports whether it has tried all.
func (s *Store) upload(ctx context.Context, paths []string, lists map[merkle.Hash]merkle.BlockList) (finished bool, err error) {
	var small, large []string
	var left Amount
	for _, path := range paths {
		e := s.mirror.Get(path)
		if left.add(e); e.Size > format.MaxPack {
			large = append(large, path)
		} else {
			small = append(small, path)
		}
	}
	if s.total = max(s.total, left.Bytes); !s.unfinished {
		s.total = left.Bytes
	}
	defer s.begin(uploading, s.total)()
	s.update(func(status *Status) { status.Uploaded, status.Waiting, status.Done = false, left, s.total-left.Bytes })
	u := &upload{
		s: s, packer: s.newPacker(ctx), files: s.o.Replica.Contents(), lists: lists, until: time.Now().Add(s.o.Poll / 2),
	}
	for i, path := range append(small, large...) {
		if i == len(small) && len(u.packer.added) > 0 && !s.unfinished { // even a short pass stores the small files
			err = errOutOfTime
			break
		}
		if err = cmp.Or(context.Cause(ctx), u.addFile(path, s.mirror.Get(path))); err != nil {
			break
		}
	}
	if failed := u.packer.close(); failed != nil || err != errOutOfTime {
		return true, cmp.Or(failed, err)
	}
	return false, nil
}

// addFile adds the blocks of a file. It skips a file that has changed, or is not on this machine.
func (u *upload) addFile(path string, e *merkle.Entry) error {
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
		case u.s.index.offers(key) || u.packer.added[key]:
			u.s.advance(int64(b.Size))
			continue
		case len(u.packer.added) > 0 && u.packer.isFull(int(b.Size)) && time.Now().After(u.until):
			return errOutOfTime
		case whole != nil:
			data = whole[at:offset]
		default:
			if data = u.read(f, at, int(b.Size)); data == nil || merkle.HashBlock(data) != b.Hash {
				return nil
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

package storesync

import (
	"context"
	"io"
	"slices"

	"resonate/merkle"
	"resonate/pkg/timers"
	"resonate/syncproto"
)

// This file serves the replica's requests for blocks during a play (session.go), from the packs that downloads.go
// fetches.

// A source serves the contents in the store to the replica, during one play. It is safe for concurrent use.
type source struct {
	ctx  context.Context
	s    *Store
	fail func(error) // ends the play
}

// List implements syncproto.Source.
func (src *source) List(_ string, content merkle.Hash) (merkle.BlockList, error) {
	if list := src.s.list(content); list != nil {
		return list, nil
	}
	return nil, syncproto.ErrGone
}

// OpenContent implements syncproto.Source.
func (src *source) OpenContent(path string, content merkle.Hash) (syncproto.Content, error) {
	list, err := src.List(path, content)
	if err != nil {
		return nil, err
	}
	return &storedFile{src, list, offsetsOf(list)}, nil
}

// offsetsOf returns where each block begins, and where the last one ends.
func offsetsOf(list merkle.BlockList) []int64 {
	offsets := make([]int64, len(list)+1)
	for i, b := range list {
		offsets[i+1] = offsets[i] + int64(b.Size)
	}
	return offsets
}

// A storedFile is a content in the store.
type storedFile struct {
	src     *source
	list    merkle.BlockList
	offsets []int64
}

func (f *storedFile) Close() error { return nil }

// ReadAt reads whole blocks.
func (f *storedFile) ReadAt(p []byte, off int64) (n int, _ error) {
	i, found := slices.BinarySearch(f.offsets, off)
	for ; n < len(p); i++ {
		if !found || i == len(f.list) || n+int(f.list[i].Size) > len(p) {
			return n, io.EOF
		}
		key := keyOf(f.list[i])
		if !f.src.s.isReadable(key) {
			return n, syncproto.ErrGone
		}
		if err := f.src.read(key, p[n:][:f.list[i].Size]); err != nil {
			f.src.fail(err)
			return n, syncproto.ErrGone // the replica is not to report it as its own problem
		}
		n += int(f.list[i].Size)
	}
	timers.ResetIdle(f.src.ctx)
	return n, nil
}

// readBundle reads the small files of a directory's announcement from the store, and adds their contents to it.
func (src *source) readBundle(a *syncproto.Announcement) error {
	all := make([]byte, a.Files.Bytes())
	for _, f := range a.Files {
		data := all[:f.Size:f.Size]
		if a.Contents, all = append(a.Contents, data), all[f.Size:]; f.Size > 0 {
			if err := src.read(f.Content, data); err != nil {
				return err
			}
		}
	}
	return nil
}

// read reads a block into p.
func (src *source) read(key merkle.Hash, p []byte) error {
	err := src.s.downloads.read(src.ctx, src.s.index.places[key], p)
	if err == nil {
		src.s.update(func(status *Status) { status.Fetched += int64(len(p)) })
	}
	return err
}

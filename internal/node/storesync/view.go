package storesync

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"resonate/internal/folder/statefile"
	"resonate/internal/store/backend"
	"resonate/internal/store/format"
	"resonate/internal/store/storehistory"
	"resonate/merkle"
)

// This file downloads and verifies the objects of the store, and decodes a head's segments into a snapshot in memory,
// called a view. heads.go decides which heads to read.

// A pack is a pack in the store, as its writer describes it.
type pack struct {
	name   format.Name
	size   int64 // as stored
	blocks merkle.BlockList
}

// A view is one machine's snapshot in memory: its head, with the decoded content of its segments. It is updated in
// place for that machine's next head, and so is all that is derived from it.
type view struct {
	head    *format.Head
	tree    merkle.Tree
	lists   map[merkle.Hash]merkle.BlockList // of the contents that have several blocks
	packs   map[format.ID]*pack              // the packs that the head lists
	records int                              // entries and blocks in the segments, including those that are replaced

	// base is the oldest head since which this decoded snapshot has lost no pack, block list or earlier version. A
	// cache that was derived from the snapshot is invalid once base changes.
	base *format.Head

	packBytes  int64   // the stored size of all packs
	packBlocks int     // the number of blocks in all packs
	unindexed  []*pack // the packs that are not in the index of blocks yet

	earlier       []format.Earlier
	recorded      map[storehistory.Key]bool // the keys of the earlier versions
	earlierBlocks int                       // the blocks of the earlier versions, as far as their lists were known

	versions merkle.Vector // covers the vectors of all live entries
	expiry   expiry
	contents contentCounts // how many files have each content; nil until a play needs it

	standIns standIns
	withheld map[string]bool // the files that the writer ignores and does not upload: see withheld.go
	outcome
	unfetched []string // of a removed writer: the paths whose versions the replica has never had
}

func newView(h *format.Head) *view {
	return &view{
		head: h, base: h, lists: make(map[merkle.Hash]merkle.BlockList), packs: make(map[format.ID]*pack),
		recorded: make(map[storehistory.Key]bool),
	}
}

// basesOf returns the set of the snapshots' base heads. If two results are equal, no snapshot has lost a pack, a block
// list or an earlier version in between.
func basesOf(views iter.Seq[*view]) map[*format.Head]bool {
	bases := make(map[*format.Head]bool)
	for v := range views {
		bases[v.base] = true
	}
	return bases
}

// seen returns what the writer of a head had seen.
func seen(h *format.Head) merkle.Vector {
	if len(h.Known) == 0 || h.Known[0].Node != h.Name.Node {
		return nil
	}
	return h.Known[0].Seen
}

// An unreadable is the error for an object that the store lacks, or has damaged.
type unreadable struct {
	name format.Name
	err  error
}

func (u *unreadable) Error() string { return u.err.Error() }
func (u *unreadable) Unwrap() error { return u.err }

// blame wraps err in an unreadable if it says that the object is missing or damaged. It returns any other error, which
// a retry may fix, unchanged.
func blame(name format.Name, err error) error {
	if errors.Is(err, backend.ErrMissing) || format.Damaged(err) {
		return &unreadable{name, err}
	}
	return err
}

// A reader reads and verifies objects. It is safe for concurrent use.
type reader struct {
	backend backend.Backend
	keys    *format.Keys
	cache   *local // nil: segments are read from the store
}

func (s *Store) reader() reader { return reader{s.o.Backend, s.o.Keys, s.local} }

func (r reader) head(ctx context.Context, name format.Name) (h *format.Head, err error) {
	sealed, err := r.backend.Get(ctx, name.String(), format.MaxObject)
	if err == nil {
		h, err = r.keys.OpenHead(name, sealed)
	}
	return h, blame(name, err)
}

// cachedSegment returns a segment from the cache, or nil.
func (r reader) cachedSegment(writer merkle.NodeID, ref format.SegmentRef) *format.Segment {
	if r.cache == nil {
		return nil
	}
	sealed, _ := fileOf(statefile.Segments, ref.ID).Read(r.cache.dir)
	s, err := r.keys.OpenSegment(writer, ref, sealed)
	if err != nil {
		return nil
	}
	return s
}

func (r reader) segment(ctx context.Context, writer merkle.NodeID, ref format.SegmentRef) (s *format.Segment, err error) {
	if s := r.cachedSegment(writer, ref); s != nil {
		return s, nil
	}
	name := format.SegmentName(writer, ref.ID)
	sealed, err := r.backend.Get(ctx, name.String(), format.MaxObject)
	if err == nil {
		s, err = r.keys.OpenSegment(writer, ref, sealed)
	}
	if err == nil && r.cache != nil {
		r.cache.cache(fileOf(statefile.Segments, ref.ID), sealed)
	}
	return s, blame(name, err)
}

// pack downloads, decrypts and verifies the blocks of a pack. The error is an *unreadable if the pack is missing or
// damaged, and otherwise a *refusedPack.
func (r reader) pack(ctx context.Context, p *pack) (blocks [][]byte, err error) {
	sealed, err := r.backend.Get(ctx, p.name.String(), format.MaxObject)
	if err == nil {
		blocks, err = r.keys.OpenPack(p.name, sealed, p.blocks)
		if size := int64(len(sealed)); err != nil && size < p.size {
			return nil, &unreadable{p.name, wrongSizeError(p, size)}
		}
	}
	err = blame(p.name, err)
	if _, lost := errors.AsType[*unreadable](err); err != nil && !lost {
		err = &refusedPack{p.name, err}
	}
	return blocks, err
}

// view decodes the segments of a head into a snapshot. old is the same machine's previous snapshot, or nil. If h only
// adds segments to it, or merges its last ones, old is updated and returned. old must not be used after an error.
func (r reader) view(ctx context.Context, h *format.Head, old *view) (*view, error) {
	v := old
	kept, stale, ok := r.rewind(old, h)
	if !ok {
		v = newView(h)
	}
	v.head, v.outcome = h, outcome{}
	var parts format.Joiner
	known := len(v.earlier)
	for _, ref := range h.Segments[kept:] {
		segment, err := r.segment(ctx, h.Name.Node, ref)
		if err != nil {
			return nil, err
		}
		if err := v.apply(segment, &parts); err != nil {
			return nil, &unreadable{format.SegmentName(h.Name.Node, ref.ID), err}
		}
		stale.remove(segment)
	}
	if len(stale) > 0 { // the new segments do not cover the dropped ones, so read all again
		return r.view(ctx, h, nil)
	}
	v.earlierBlocks += v.listedBlocks(v.earlier[known:])
	if v.tree.Root().State != h.Root {
		return nil, &unreadable{h.Name, fmt.Errorf("%v does not match its segments", h.Name)}
	}
	var err error
	if v.standIns, err = r.standIns(ctx, h); err != nil {
		return nil, err
	}
	if v.withheld, err = r.withheld(ctx, h); err != nil {
		return nil, err
	}
	return v, nil
}

// addLists adds to lists the block lists whose last part is in segment. parts collects the lists that span several
// segments.
func addLists(lists map[merkle.Hash]merkle.BlockList, segment *format.Segment, parts *format.Joiner) error {
	for _, part := range segment.Lists {
		list, err := parts.Add(part)
		if err != nil {
			return err
		}
		if list != nil {
			lists[part.Content] = list
		}
	}
	return nil
}

// list returns the blocks of a content that has several, or nil.
func (v *view) list(content merkle.Hash) merkle.BlockList {
	if list := v.lists[content]; list != nil {
		return list
	}
	return v.standIns.lists[content]
}

// listedBlocks counts the blocks in v's block lists for records, which are earlier versions of files.
func (v *view) listedBlocks(records []format.Earlier) (n int) {
	for _, r := range records {
		n += len(v.lists[r.Entry.Content])
	}
	return n
}

// recordsIn counts the entries and blocks in a segment, which is one stored part of a snapshot.
func recordsIn(segment *format.Segment) int {
	n := len(segment.Entries) + len(segment.Earlier)
	for _, part := range segment.Lists {
		n += len(part.Blocks)
	}
	for _, p := range segment.Packs {
		n += len(p.Blocks)
	}
	return n
}

func (v *view) apply(segment *format.Segment, parts *format.Joiner) error {
	v.records += recordsIn(segment)
	v.earlier = append(v.earlier, segment.Earlier...)
	for _, r := range segment.Earlier {
		v.recorded[storehistory.KeyOf(r)] = true
	}
	for _, e := range segment.Entries {
		v.setEntry(e.Path, e.Entry)
	}
	for _, p := range segment.Packs {
		v.setPack(p)
	}
	return addLists(v.lists, segment, parts)
}

// setEntry sets the entry at a path, or removes it if e is nil.
func (v *view) setEntry(path string, e *merkle.Entry) {
	v.expiry.note(path, e)
	if v.contents != nil {
		v.contents.add(v.tree.Get(path), -1)
		v.contents.add(e, 1)
	}
	if e.Live() {
		v.versions = v.versions.Join(e.Version.Vector)
	}
	if e == nil {
		v.tree.Remove(path)
	} else {
		v.tree.Put(path, e)
	}
}

// setPack adds a pack, or removes one that has no blocks.
func (v *view) setPack(p format.PackIndex) {
	if old := v.packs[p.ID]; old != nil {
		v.packBytes, v.packBlocks = v.packBytes-old.size, v.packBlocks-len(old.blocks)
	}
	if len(p.Blocks) == 0 {
		delete(v.packs, p.ID)
		v.base = v.head
		return
	}
	added := &pack{format.PackName(v.head.Name.Node, p.ID), p.Size, p.Blocks}
	v.packs[p.ID], v.unindexed = added, append(v.unindexed, added)
	v.packBytes, v.packBlocks = v.packBytes+p.Size, v.packBlocks+len(p.Blocks)
}

// names reports whether an object belongs to the snapshot v: it is its head, one of its segments, or a pack that it
// lists. v may be nil.
func (v *view) names(n format.Name) bool {
	switch {
	case v == nil || n.Node != v.head.Name.Node:
		return false
	case n.Kind == format.KindPack:
		return v.packs[n.ID] != nil
	case n.Kind == format.KindSegment:
		return slices.ContainsFunc(v.head.AllSegments(), func(ref format.SegmentRef) bool { return ref.ID == n.ID })
	}
	return n == v.head.Name
}

// hasContent reports whether e is a file that has blocks.
func hasContent(e *merkle.Entry) bool { return e != nil && e.Kind == merkle.File && e.Size > 0 }

package storesync

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"resonate/internal/folder/statefile"
	"resonate/internal/store/format"
	"resonate/internal/store/storehistory"
	"resonate/merkle"
)

// This file writes the segments of this machine's next head (write.go). Usually it appends one segment with the changed
// records. It merges the last segments when there are many small ones, and rewrites all of them when records are
// dropped, a segment is damaged, or most records are obsolete.

// A change lists the records that new segments have to contain. The entries of its paths, and the blocks of its packs,
// are looked up when the segments are written.
type change struct {
	paths   []string
	lists   map[merkle.Hash]merkle.BlockList
	packs   []format.ID
	earlier []format.Earlier
}

// changedPacks returns the packs that this machine's next head adds to those of its last one, or drops from them.
func (s *Store) changedPacks() (ids []format.ID) {
	own := s.own()
	for id := range s.withdrawn {
		if own.packs[id] != nil {
			ids = append(ids, id)
		}
	}
	for id := range s.local.loose {
		if own.packs[id] == nil && !s.withdrawn[id] {
			ids = append(ids, id)
		}
	}
	return ids
}

// When a head has maxSmall segments of less than smallSegment bytes, they are joined. An object takes at least
// minSegment bytes.
const (
	maxSmall     = 32
	smallSegment = 1 << 20
	minSegment   = 4 << 10
)

// joinFrom returns the index of the first segment that is joined with a new change; len(refs) if none is. A segment
// stays if it is larger than all later ones together, so an edit rarely uploads much.
func joinFrom(refs []format.SegmentRef) int {
	from, small, later := len(refs), 0, int64(0)
	for i, ref := range slices.Backward(refs) {
		size := max(ref.Size, minSegment)
		if size < smallSegment {
			if small++; size <= later {
				from = i
			}
		}
		later += size
	}
	if small+1 < maxSmall {
		return len(refs)
	}
	return from
}

// mostlyObsolete reports whether later records would have replaced more than half of those in this machine's segments,
// once c is appended. c must not drop a pack.
func (s *Store) mostlyObsolete(c *change) bool {
	const slack = 256 // records for which a rewrite is not worth its requests
	own, root := s.own(), s.mirror.Root()
	live := root.Files + root.Dirs + root.Symlinks + root.Tombstones + int(root.Bytes/merkle.MinBlock)
	live += own.packBlocks + len(own.earlier) + own.earlierBlocks
	for _, id := range c.packs {
		live += len(s.offeredPack(id).blocks)
	}
	return own.records+len(c.paths) > 2*live+slack
}

// putSegments stores the segments that a change needs, and returns all segments of the next head.
func (s *Store) putSegments(ctx context.Context, c *change) ([]format.SegmentRef, error) {
	refs := s.own().head.Segments
	s.addEarlier(c)
	from, ended := joinFrom(refs), c.earlier
	drops := len(s.history.trimmed) > 0 || slices.ContainsFunc(c.packs, func(id format.ID) bool { return s.offeredPack(id) == nil })
	if drops || s.hasDamagedSegment() || s.mostlyObsolete(c) || s.join(ctx, c, refs[from:]) != nil {
		from, c = 0, s.everything(c.lists, ended)
		s.history.trimmed = nil // if the write fails, the next collection trims them
	}
	added, err := s.putChange(ctx, c, s.mirror.Get)
	return slices.Concat(refs[:from], added), err
}

// putChange stores the records of a change in new segments. entry gives the values of its paths.
func (s *Store) putChange(ctx context.Context, c *change, entry func(path string) *merkle.Entry) (refs []format.SegmentRef, err error) {
	out := format.Splitter{Emit: func(segment *format.Segment) error {
		name := format.SegmentName(s.self, format.NewID())
		sealed, ref, err := s.o.Keys.SealSegment(name, segment)
		if err != nil {
			return err
		}
		refs = append(refs, ref)
		s.local.cache(fileOf(statefile.Segments, ref.ID), sealed)
		return s.o.Backend.Put(ctx, name.String(), sealed)
	}}
	err = c.emit(&out, entry, s.offeredPack)
	return refs, err
}

// join adds to c the records of this machine's segments refs, so that the new segment can replace them.
func (s *Store) join(ctx context.Context, c *change, refs []format.SegmentRef) error {
	for _, ref := range refs {
		segment, err := s.reader().segment(ctx, s.self, ref)
		if err != nil {
			return err
		}
		for _, e := range segment.Entries {
			c.paths = append(c.paths, e.Path)
		}
		c.earlier = append(c.earlier, segment.Earlier...)
		for _, part := range segment.Lists {
			c.lists[part.Content] = s.own().lists[part.Content]
		}
		for _, p := range segment.Packs {
			c.packs = append(c.packs, p.ID)
		}
	}
	return nil
}

// everything returns a change with all records of the next head, for a complete rewrite. fresh has the block lists, and
// ended the earlier versions, that no segment has yet.
func (s *Store) everything(fresh map[merkle.Hash]merkle.BlockList, ended []format.Earlier) *change {
	c := &change{lists: make(map[merkle.Hash]merkle.BlockList), packs: slices.Collect(maps.Keys(s.offered()))}
	addList := func(content merkle.Hash) {
		for _, list := range []merkle.BlockList{s.own().lists[content], fresh[content]} {
			if list != nil {
				c.lists[content] = list
			}
		}
	}
	for path, e := range s.mirror.All("") {
		c.paths = append(c.paths, path)
		addList(e.Content)
	}
	for _, r := range slices.Concat(s.own().earlier, ended) {
		expired, trimmed := s.history.trimmed[storehistory.KeyOf(r)]
		if !expired {
			c.earlier = append(c.earlier, r)
		}
		if !trimmed {
			addList(r.Entry.Content)
		}
	}
	return c
}

// emit writes the records of a change to out. entry returns the entry of a path, and offered the pack with an ID, or
// nil for a pack that is dropped.
func (c *change) emit(out *format.Splitter, entry func(path string) *merkle.Entry, offered func(format.ID) *pack) (err error) {
	slices.Sort(c.paths)
	for _, path := range slices.Compact(c.paths) {
		if err := out.Entry(path, entry(path)); err != nil {
			return err
		}
	}
	for _, r := range c.earlier {
		if err := out.Earlier(r); err != nil {
			return err
		}
	}
	for content, list := range c.lists {
		if err := out.List(content, list); err != nil {
			return err
		}
	}
	slices.SortFunc(c.packs, compareIDs)
	for _, id := range slices.Compact(c.packs) {
		p := cmp.Or(offered(id), new(pack))
		if err := out.Pack(format.PackIndex{ID: id, Size: p.size, Blocks: p.blocks}); err != nil {
			return err
		}
	}
	return out.Flush()
}

package storesync

import (
	"context"
	"maps"
	"slices"

	"resonate/internal/store/format"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// A head may be written before all its contents are uploaded, and its writer may never return to finish. So the head
// also has the last completely stored version of each incomplete path, called a stand-in. If a play lacks some content,
// it shows the stand-ins instead of the new versions (leaveOut in replay.go).

// standIns are the last completely stored versions of the paths whose new contents a head lacks.
type standIns struct {
	entries map[string]*merkle.Entry // nil: the path did not exist
	lists   map[merkle.Hash]merkle.BlockList
}

// nextStandIns returns the fallback versions for the next head: the last completely stored versions of the paths whose
// new contents are not in the store. changed are the paths that differ from the last head, and due the files that are
// not uploaded yet. Until the upload is finished, deleted paths get fallback versions too, because the files may have
// been moved to names that are not uploaded yet.
func (s *Store) nextStandIns(changed, due []string, finished bool) standIns {
	own, incomplete := s.own(), make(map[appfiles.Unit]bool)
	for _, path := range due {
		incomplete[appfiles.Named(path)] = true
	}
	next := standIns{make(map[string]*merkle.Entry), make(map[merkle.Hash]merkle.BlockList)}
	for _, path := range slices.AppendSeq(slices.Clone(changed), maps.Keys(own.standIns.entries)) {
		now, u := s.mirror.Get(path), appfiles.Named(path)
		if now == nil || !incomplete[u] && (finished || now.Live()) {
			continue
		}
		earlier, kept := own.standIns.entries[path]
		if !kept {
			earlier = own.tree.Get(path)
		}
		if earlier == nil && u.Root == path { // a new file is simply left out
			continue
		}
		if next.entries[path] = earlier; hasContent(earlier) {
			if list := s.list(earlier.Content); len(list) > 1 {
				next.lists[earlier.Content] = list
			}
		}
	}
	return next
}

func (a standIns) equal(b standIns) bool {
	return maps.EqualFunc(a.entries, b.entries, func(x, y *merkle.Entry) bool { return x.Hash() == y.Hash() })
}

// putStandIns stores the fallback versions of incomplete paths unless the last head has the same, and returns their
// segments.
func (s *Store) putStandIns(ctx context.Context, next standIns) ([]format.SegmentRef, error) {
	if own := s.own(); next.equal(own.standIns) && !s.hasDamagedSegment() {
		return own.head.StandIns, nil
	}
	c := &change{paths: slices.Collect(maps.Keys(next.entries)), lists: next.lists}
	return s.putChange(ctx, c, func(path string) *merkle.Entry { return next.entries[path] })
}

// standIns reads a head's fallback versions for the paths whose new contents are not in the store.
func (r reader) standIns(ctx context.Context, h *format.Head) (standIns, error) {
	all := standIns{make(map[string]*merkle.Entry), make(map[merkle.Hash]merkle.BlockList)}
	var parts format.Joiner
	for _, ref := range h.StandIns {
		segment, err := r.segment(ctx, h.Name.Node, ref)
		if err != nil {
			return all, err
		}
		for _, e := range segment.Entries {
			all.entries[e.Path] = e.Entry
		}
		if err := addLists(all.lists, segment, &parts); err != nil {
			return all, &unreadable{format.SegmentName(h.Name.Node, ref.ID), err}
		}
	}
	return all, nil
}

// standIn edits the tree that a play shows. Where the head's upload is incomplete and the replica lacks the new
// version, it puts the last completely stored version in its place. restore undoes that.
func (p *replay) standIn(all standIns) {
	for _, path := range slices.Sorted(maps.Keys(all.entries)) { // a directory before its contents
		now, earlier := p.tree.Get(path), all.entries[path]
		if now == nil || p.s.supersedes(path, now) || p.isExpired(path, now) || p.isBelowFile(path) {
			continue
		}
		if p.hidden[path] = now; earlier != nil {
			p.tree.Put(path, earlier)
		} else {
			p.tree.Remove(path)
		}
	}
}

// isBelowFile reports whether the play shows a file or a link in place of a directory that leads to path.
func (p *replay) isBelowFile(path string) bool {
	for dir, _ := merkle.SplitPath(path); dir != ""; dir, _ = merkle.SplitPath(dir) {
		if e := p.tree.Get(dir); e.Live() && !e.IsDir() {
			return true
		}
	}
	return false
}

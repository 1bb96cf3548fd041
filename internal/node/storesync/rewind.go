package storesync

import (
	"iter"

	"resonate/internal/store/format"
	"resonate/internal/store/storehistory"
)

// This file updates a machine's decoded snapshot (a view) to its next head without reading all segments again. Every
// few heads, a writer merges its last segments into one (segments.go). The merged segment has a record for everything
// that the replaced ones had. So it can be applied on top of them, and the segments before them need not be read again.

// subjects is a set of the things that the records in segments describe: paths, contents, pack IDs and the keys of
// earlier versions.
type subjects map[any]bool

func subjectsOf(segment *format.Segment) iter.Seq[any] {
	return func(yield func(any) bool) {
		more := true
		for _, e := range segment.Entries {
			more = more && yield(e.Path)
		}
		for _, part := range segment.Lists {
			more = more && yield(part.Content)
		}
		for _, p := range segment.Packs {
			more = more && yield(p.ID)
		}
		for _, r := range segment.Earlier {
			more = more && yield(storehistory.KeyOf(r))
		}
	}
}

func (all subjects) remove(segment *format.Segment) {
	for subject := range subjectsOf(segment) {
		if len(all) == 0 {
			return
		}
		delete(all, subject)
	}
}

// rewind prepares the decoded snapshot v, which may be nil, for the segments of its writer's next head. kept is how
// many leading segments the two heads share. stale has what the other segments of v describe: v is correct only if the
// new segments set all of that again. If ok is false, the caller has to decode the snapshot anew.
func (r reader) rewind(v *view, next *format.Head) (kept int, stale subjects, ok bool) {
	if v == nil {
		return 0, nil, false
	}
	refs := v.head.Segments
	for kept < min(len(refs), len(next.Segments)) && refs[kept] == next.Segments[kept] {
		kept++
	}
	if kept == 0 && len(refs) > 0 {
		return 0, nil, false
	}
	stale, from := make(subjects), len(v.earlier)
	for _, ref := range refs[kept:] {
		segment := r.cachedSegment(next.Name.Node, ref) // the store no longer has it
		if segment == nil {
			return 0, nil, false
		}
		for subject := range subjectsOf(segment) {
			stale[subject] = true
		}
		v.records, from = v.records-recordsIn(segment), from-len(segment.Earlier)
	}
	v.earlierBlocks -= v.listedBlocks(v.earlier[from:])
	v.earlier = v.earlier[:from]
	return kept, stale, true
}

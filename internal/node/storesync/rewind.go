package storesync

import (
	"iter"

	"resonate/internal/store/format"
	"resonate/internal/store/storehistory"
)

// Every few heads, a writer joins its last segments. The joined one has a record for each subject of those that it
// replaces. So it can be applied on top of them, and the segments before them need not be read again.

// subjects is a set of what records are about: paths, contents, pack IDs and the keys of earlier versions.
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

// rewind prepares v, which may be nil, for the segments of its writer's next head. It returns how many of those v has,
// and the subjects of the segments that next no longer has. v is right only if the other segments set all of these
// again. If ok is false, v is of no use.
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

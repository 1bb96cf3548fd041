package replica

import (
	"resonate/beneath"
	"resonate/merkle"
	"resonate/replica/internal/spans"
)

// This file connects package spans to the mount and to the records.

// Opens is called by a mount before it opens a file for writing. file is a read-only descriptor.
func (r *Replica) Opens(file int) { r.spans.Opens(file) }

// Written is called by a mount after it has changed the bytes from start to end. The mount must call it before it
// closes the descriptor that it wrote to.
func (r *Replica) Written(file int, start, end int64) {
	r.spans.Written(file, merkle.Span{Start: start, End: end})
}

// recordedFor returns the blocks that a file had before the mount wrote to it, if the record surely has that state.
func (r *Replica) recordedFor(path string, info beneath.Info) *spans.Recorded {
	from, ok := r.spans.Wants(info)
	if !ok {
		return nil
	}
	known := r.knownAt(path)
	if known == nil || !known.Is(from) {
		return nil
	}
	list, err := r.catalog.BlockList(path)
	if err != nil || list.Size() != from.Size || list.Root() != known.Content {
		return nil
	}
	return &spans.Recorded{From: from, Blocks: list}
}

package merkle

import "strings"

// Go's garbage collector does not move objects, so one surviving small object keeps its whole page in use, and after
// much work most pages have one. Long-lived data is therefore allocated from chunks that hold nothing else.

// stringsChunk is how many bytes stringChunks allocates at a time.
const stringsChunk = 4 << 10

// stringChunks keeps many short strings side by side. A chunk is freed when none of its strings is in use. The zero
// value is ready.
type stringChunks struct{ chunk *strings.Builder }

// keep returns a copy of s.
func (k *stringChunks) keep(s string) string {
	if k.chunk == nil || k.chunk.Cap()-k.chunk.Len() < len(s) {
		k.chunk = new(strings.Builder)
		k.chunk.Grow(max(stringsChunk, len(s)))
	}
	k.chunk.WriteString(s)
	return k.chunk.String()[k.chunk.Len()-len(s):]
}

// Compact moves the tree's lists and sums into contiguous chunks, and drops their spare capacity. It hashes nothing.
func (t *Tree) Compact() {
	t.forgetLookups()
	t.freed = nil
	if t.top.below != nil {
		t.top.below = new(compaction).directory(t.top.below)
	}
}

// A compaction holds the unused remainders of the current chunks.
type compaction struct {
	buckets []bucket
	lists   []*node
	sums    []sums
}

// chunkItems is how many items a chunk of a compaction has. All three kinds then just fit into whole pages.
const chunkItems = 1023

// copyToChunk returns a copy of items that is allocated from chunk.
func copyToChunk[T any](chunk *[]T, items ...T) []T {
	n := len(items)
	if len(*chunk) < n {
		*chunk = make([]T, chunkItems)
	}
	to := (*chunk)[:n:n]
	*chunk = (*chunk)[n:]
	copy(to, items)
	return to
}

// fewNames is the largest trie whose branches lose their cached sums when compacted. For a hundred names, the sums take
// 15 bytes per name. The next change there rehashes all the names.
const fewNames = 2 * bucketSize

func (c *compaction) directory(b *bucket) *bucket {
	b = &copyToChunk(&c.buckets, *b)[0]
	c.contents(b)
	return b
}

func (c *compaction) contents(b *bucket) {
	if b.sums != nil {
		b.sums = &copyToChunk(&c.sums, *b.sums)[0]
	}
	if b.split != nil {
		b.split = (*[16]bucket)(copyToChunk(&c.buckets, b.split[:]...))
		for i := range b.split {
			if b.count <= fewNames {
				b.split[i].sums = nil
			}
			c.contents(&b.split[i])
		}
		return
	}
	b.list = copyToChunk(&c.lists, b.list...)
	for _, n := range b.list {
		if n.below != nil {
			n.below = c.directory(n.below)
		}
	}
}

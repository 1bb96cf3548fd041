package merkle

import "iter"

// A Tag is a number that the owner of a tree keeps with a path, to find what else it knows of that. It is part of no
// hash. It goes when the path has no entry any more, and nothing below it. Zero is no tag.
type Tag uint32

// Tag returns the tag of a path.
func (t *Tree) Tag(path string) Tag {
	if n := t.at(path); n != nil {
		return n.tag
	}
	return 0
}

// SetTag gives a path a tag, or takes it away. It returns false if the path has no live entry, and then sets none.
func (t *Tree) SetTag(path string, tag Tag) bool {
	n := t.at(path)
	if n == nil || tag != 0 && !n.live() {
		return false
	}
	n.tag = tag
	return true
}

// Retag replaces each tag by what change returns for it.
func (t *Tree) Retag(change func(Tag) Tag) { t.top.retag(change) }

func (n *node) retag(change func(Tag) Tag) {
	n.children().each(func(c *node) bool {
		if c.tag != 0 {
			c.tag = change(c.tag)
		}
		if c.below != nil {
			c.retag(change)
		}
		return true
	})
}

// Tagged yields the paths whose tags match, each with its tag. The tree must not change meanwhile.
func (t *Tree) Tagged(match func(Tag) bool) iter.Seq2[string, Tag] {
	return func(yield func(string, Tag) bool) { t.top.tagged("", match, yield) }
}

func (n *node) tagged(path string, match func(Tag) bool, yield func(string, Tag) bool) bool {
	return n.children().each(func(c *node) bool {
		if c.tag != 0 && match(c.tag) && !yield(Join(path, c.name), c.tag) {
			return false
		}
		return c.below == nil || c.tagged(Join(path, c.name), match, yield)
	})
}

package merkle

import "iter"

// A Tag is a number that the tree's owner attaches to a path, to find its own data about it. It is not hashed. It is
// dropped when the path has neither an entry nor descendants. Zero means no tag.
type Tag uint32

// Tag returns the tag of a path.
func (t *Tree) Tag(path string) Tag {
	if n := t.at(path); n != nil {
		return n.tag
	}
	return 0
}

// SetTag sets the tag of a path; zero clears it. It returns false, and sets no tag, if the path has no live entry.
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

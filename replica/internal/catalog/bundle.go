package catalog

import (
	"resonate/index"
	"resonate/merkle"
)

// AddBundle logs and commits the bundle of a directory with that directory, which the caller marks as changed.
func (cat *Catalog) AddBundle(dir string, b *index.Bundle) {
	cat.commit.unsaved[dir] = b
	cat.commit.log.addBundle(dir, b)
}

// HasUnsavedBundle reports whether a directory has a bundle that is not in the index yet.
func (cat *Catalog) HasUnsavedBundle(dir string) bool { return cat.commit.unsaved[dir] != nil }

// UnsavedBundles returns how many bundles are not in the index yet.
func (cat *Catalog) UnsavedBundles() int { return len(cat.commit.unsaved) }

// UnsavedBundle returns the uncommitted bundle that has the file at path, and the file's position in it. It returns nil
// if there is none. The file may have changed since.
func (cat *Catalog) UnsavedBundle(path string) (*index.Bundle, int) {
	dir, name := merkle.SplitPath(path)
	if b := cat.commit.unsaved[dir]; b != nil {
		if i, found := b.Files.Find(name); found {
			return b, i
		}
	}
	return nil, 0
}

// UnsavedBlocks returns the block list of the file e at path, if that is in memory. Otherwise the index has it.
func (cat *Catalog) UnsavedBlocks(path string, rec *Record, e *merkle.Entry) merkle.BlockList {
	if rec != nil && rec.Blocks() != nil {
		return rec.Blocks()
	}
	if b, i := cat.UnsavedBundle(path); b != nil && e.Live() && e.Content == b.Files[i].Content {
		return b.Blocks(i)
	}
	return nil
}

// BlockList returns the blocks of the synced file at path.
func (cat *Catalog) BlockList(path string) (merkle.BlockList, error) {
	if list := cat.UnsavedBlocks(path, cat.Record(path), cat.Tree.Get(path)); list != nil {
		return list, nil
	}
	return cat.index.Blocks(path)
}

// BlocksOf is BlockList for a given content. It returns nil if the list is damaged, or that of another content.
func (cat *Catalog) BlocksOf(path string, content merkle.Hash) merkle.BlockList {
	if list, err := cat.BlockList(path); err == nil && list.Root() == content {
		return list
	}
	return nil
}

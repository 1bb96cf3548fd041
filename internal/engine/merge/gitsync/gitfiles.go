package gitsync

import (
	"resonate/internal/folder"
	"resonate/internal/folder/ignore/worktree"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// This file finds the git work trees in a folder, and reads the files of their repositories.

// A WorkTree is a directory that git checks files out into.
type WorkTree struct {
	Top   string
	Index string // the path of its index; "" if that is outside the folder
}

// Unit returns the repository of a work tree, or the zero Unit if that is outside the folder.
func (t WorkTree) Unit() appfiles.Unit {
	u, _ := appfiles.InRepository(t.Index)
	return u
}

// WorkTrees finds the work trees that paths are in. It remembers what the disk has said, so it is for one decision.
type WorkTrees struct {
	Folder *folder.Folder

	byDir map[string]*WorkTree
}

// Of returns the innermost work tree around a path.
func (w *WorkTrees) Of(path string) (WorkTree, bool) {
	if t := w.around(path); t != nil {
		return *t, true
	}
	return WorkTree{}, false
}

func (w *WorkTrees) around(path string) *WorkTree {
	if path == "" {
		return nil
	}
	dir, _ := merkle.SplitPath(path)
	t, known := w.byDir[dir]
	if known {
		return t
	}
	if index, isTop := worktree.IndexOf(w.Folder.Root, dir); isTop {
		t = &WorkTree{Top: dir, Index: index}
	} else {
		t = w.around(dir)
	}
	if w.byDir == nil {
		w.byDir = make(map[string]*WorkTree)
	}
	w.byDir[dir] = t
	return t
}

// readFile returns the content of a file in the folder, or nil if it is missing, unreadable or too large.
func readFile(fo *folder.Folder, path string) []byte { return worktree.Read(fo.Root, path) }

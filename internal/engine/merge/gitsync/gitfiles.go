package gitsync

import (
	"resonate/internal/folder"
	"resonate/internal/folder/ignore/worktree"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// This file finds the git work trees in a folder, and reads the files of their repositories.

// A workTree is a directory that git checks files out into.
type workTree struct {
	Top   string
	Index string // the path of its index; "" if that is outside the folder
}

// unit returns the repository of a work tree, or the zero unit if that is outside the folder.
func (t workTree) unit() appfiles.Unit {
	u, _ := appfiles.InRepository(t.Index)
	return u
}

// workTrees finds the work trees that paths are in. It remembers what the disk has said, so it is for one decision.
type workTrees struct {
	Folder *folder.Folder

	byDir map[string]*workTree
}

// innermost returns the innermost work tree around a path.
func (w *workTrees) innermost(path string) (workTree, bool) {
	if t := w.around(path); t != nil {
		return *t, true
	}
	return workTree{}, false
}

func (w *workTrees) around(path string) *workTree {
	if path == "" {
		return nil
	}
	dir, _ := merkle.SplitPath(path)
	t, known := w.byDir[dir]
	if known {
		return t
	}
	if index, isTop := worktree.IndexOf(w.Folder.Root, dir); isTop {
		t = &workTree{Top: dir, Index: index}
	} else {
		t = w.around(dir)
	}
	if w.byDir == nil {
		w.byDir = make(map[string]*workTree)
	}
	w.byDir[dir] = t
	return t
}

// readFile returns the content of a file in the folder, or nil if it is missing, unreadable or too large.
func readFile(fo *folder.Folder, path string) []byte { return worktree.Read(fo.Root, path) }

// Package gitignore applies .gitignore files where a .resonateignore includes them. A Layer is the fallback of an
// ignore.Matcher, so resonate's own patterns come first. As in git, a pattern ignores nothing that is tracked, nothing
// in a git directory, and nothing in another work tree inside its own.
package gitignore

import (
	"slices"
	"strings"

	"resonate/ignore"
	"resonate/internal/files/gitrepo"
	"resonate/internal/files/rulefiles"
	"resonate/internal/files/worktree"
	"resonate/merkle"
	"resonate/reconcile"
)

// IncludedBy reports whether the rules of a .resonateignore make .gitignore files count.
func IncludedBy(file *ignore.File) bool {
	return strings.Contains("\n"+file.Text(), "\n"+rulefiles.IncludeGit+"\r\n")
}

// trackedRule keeps a path synced that a pattern matches.
var trackedRule = ignore.Rule{Source: "git's index", Pattern: "tracked files", Negated: true}

// A Layer has the .gitignore files of a folder. It is not safe for concurrent use.
type Layer struct {
	own, git func(dir string) *ignore.File
	trees    *worktree.Set
	top      *directory
}

// New returns a Layer. own and git return the .resonateignore and the .gitignore of a directory, or nil. They are asked
// once, and again after Forget.
func New(own, git func(dir string) *ignore.File, trees *worktree.Set) *Layer {
	return &Layer{own: own, git: git, trees: trees}
}

// A directory holds what applies to the paths in it.
type directory struct {
	included bool
	inGitDir bool
	own, git patterns
	tree     *worktree.Tree // the innermost; nil: none
	former   *worktree.Tree // the innermost that has lost its .git; nil: none
	excluded *ignore.Rule   // matches it or an ancestor
	kids     map[string]*directory
}

// at returns a directory, which it loads if necessary.
func (l *Layer) at(dir string) *directory {
	if dir == "" {
		if l.top == nil {
			l.top = l.load("", new(directory))
		}
		return l.top
	}
	parent, name := merkle.SplitPath(dir)
	above := l.at(parent)
	if above.inGitDir {
		return above
	}
	if above.kids[name] == nil {
		above.kids[name] = l.load(dir, above)
	}
	return above.kids[name]
}

func (l *Layer) load(dir string, above *directory) *directory {
	if _, name := merkle.SplitPath(dir); name == gitrepo.DirName {
		return &directory{inGitDir: true}
	}
	own := l.own(dir)
	d := &directory{
		included: above.included || IncludedBy(own), own: above.own.with(dir, own), git: above.git,
		tree: above.tree, former: above.former, excluded: above.excludes(dir, true), kids: make(map[string]*directory),
	}
	if tree := l.trees.At(dir); tree != nil {
		if d.tree = tree; above.tree != nil {
			d.git, d.excluded = nil, nil
		}
	} else if former := l.trees.Former(dir); former != nil {
		d.former = former
	} else if strings.HasSuffix(dir, gitrepo.DirName) { // a bare repository
		d.git = nil
	}
	if d.included && d.tree != nil && (d.tree != above.tree || !above.included) {
		d.tree.Load()
	}
	if d.included && d.excluded == nil {
		d.git = d.git.with(dir, l.git(dir))
	}
	return d
}

// excludes returns the pattern that ignores a path in d unless git tracks it, or nil.
func (d *directory) excludes(path string, isDir bool) *ignore.Rule {
	by := d.excluded
	if by == nil {
		by = d.git.find(path, isDir)
	}
	if by == nil || by.Negated || d.own.find(path, isDir) != nil {
		return nil
	}
	return by
}

// Rule returns the rule for a path that resonate's own patterns do not ignore, or nil. It may be negated.
func (l *Layer) Rule(path string, isDir bool) *ignore.Rule {
	dir, _ := merkle.SplitPath(path)
	d := l.at(dir)
	by := d.excludes(path, isDir)
	if by == nil {
		return nil
	}
	original := path
	if c, isCopy := reconcile.ParseCopy(path); isCopy {
		original = c.Path
	}
	switch _, name := merkle.SplitPath(original); {
	case name == gitrepo.DirName, name == ignore.Name:
		return nil
	case d.tracks(path, isDir), original != path && d.tracks(original, isDir):
		return &trackedRule
	}
	return by
}

// Includes reports whether .gitignore files count in a directory.
func (l *Layer) Includes(dir string) bool { return l.at(dir).included }

// Tracks reports whether git tracks a path, or something in that directory.
func (l *Layer) Tracks(path string, isDir bool) bool {
	dir, _ := merkle.SplitPath(path)
	return l.at(dir).tracks(path, isDir)
}

func (d *directory) tracks(path string, isDir bool) bool {
	return d.tree != nil && d.tree.Tracks(path, isDir) || d.former != nil && d.former.Tracks(path, isDir)
}

// Dropped reports whether git was seen to cease tracking a path, or something below it.
func (l *Layer) Dropped(path string) bool {
	dir, _ := merkle.SplitPath(path)
	tree := l.at(dir).tree
	return tree != nil && tree.Dropped(path)
}

// TopFor reports whether a path decides what git tracks, and returns the top of that work tree.
func (l *Layer) TopFor(path string) (top string, ok bool) {
	if dir, name := merkle.SplitPath(strings.TrimSuffix(path, "/"+gitrepo.IndexName)); name == gitrepo.DirName {
		return dir, true
	}
	if tree := l.trees.WithIndex(path); tree != nil {
		return tree.Top, true
	}
	return "", false
}

// Refresh checks whether dir is the top of a work tree, and what that tracks. It reports whether other paths may be
// ignored now. The caller must then Forget dir.
func (l *Layer) Refresh(dir string) (changed bool) {
	d, tree := l.at(dir), l.trees.At(dir)
	if tree == nil || d.inGitDir {
		return d.tree != nil && d.tree.Top == dir
	}
	return tree != d.tree || slices.ContainsFunc(tree.Changes(), func(path string) bool {
		parent, _ := merkle.SplitPath(path)
		d := l.at(parent)
		return d.excludes(path, false) != nil || d.excludes(path, true) != nil // a submodule is a directory
	})
}

// Forget drops what is cached of dir and of everything below it.
func (l *Layer) Forget(dir string) {
	if dir == "" {
		l.top = nil
	}
	for d := l.top; d != nil; {
		name, rest, deeper := strings.Cut(dir, "/")
		if !deeper {
			delete(d.kids, name)
		}
		d, dir = d.kids[name], rest
	}
}

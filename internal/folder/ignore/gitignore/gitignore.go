// Package gitignore applies .gitignore files where a .resonateignore includes them, or where they count by default. A
// Layer is the fallback of an ignore.Matcher, so resonate's own patterns come first. As in git, a pattern ignores
// nothing that is tracked, nothing in a git directory, and nothing in another work tree inside its own, unless it
// tracks files there.
package gitignore

import (
	"slices"
	"strings"

	"resonate/internal/folder/ignore"
	"resonate/internal/folder/ignore/worktree"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/pkg/appfiles/gitrepo"
)

// IncludedBy reports whether the rules of a .resonateignore make .gitignore files count.
func IncludedBy(file *ignore.File) bool { return hasLine(file, ignore.IncludeGit) }

// DisregardedBy reports whether the rules of a .resonateignore keep .gitignore files from counting by default.
func DisregardedBy(file *ignore.File) bool { return hasLine(file, ignore.DisregardGit) }

func hasLine(file *ignore.File, line string) bool {
	return file.Len() > 0 && strings.Contains("\n"+file.Text(), "\n"+line+"\r\n")
}

// trackedRule keeps a path synced that a pattern matches.
var trackedRule = ignore.Rule{Source: "git's index", Pattern: "tracked files", Negated: true}

// A Layer has the .gitignore files of a folder. It is not safe for concurrent use.
type Layer struct {
	// ByDefault makes the files count where no .resonateignore decides that. After a change, Forget the whole folder.
	ByDefault bool

	own, git func(dir string) *ignore.File
	trees    *worktree.Set
	spares   ignore.ExemptFunc
	top      *directory
	last     *directory // the result of at for lastDir, or nil: most paths come in the order of their directories
	lastDir  string
}

// New returns a Layer. own and git return the .resonateignore and the .gitignore of a directory, or nil. They are asked
// once, and again after Forget. spares is that of the Matcher, and may be nil.
func New(own, git func(dir string) *ignore.File, trees *worktree.Set, spares ignore.ExemptFunc) *Layer {
	if spares == nil {
		spares = func(string, ignore.Rule, ignore.Leniency) bool { return false }
	}
	return &Layer{own: own, git: git, trees: trees, spares: spares}
}

// A directory holds what applies to the paths in it.
type directory struct {
	included bool // .gitignore files count
	chosen   bool // they do because a user has said so
	inGitDir bool
	anyCase  bool // tree ignores letter case
	own, git patterns
	bare     bool             // it is a bare repository
	tree     *worktree.Tree   // the innermost; nil: none
	others   []*worktree.Tree // those that track files here too: outer ones, and those that have lost their .git
	excluded *ignore.Rule     // matches it or an ancestor
	kids     map[string]*directory
}

// at returns a directory, which it loads if necessary.
func (l *Layer) at(dir string) *directory {
	if l.last == nil || dir != l.lastDir {
		l.last, l.lastDir = l.find(dir), dir
	}
	return l.last
}

func (l *Layer) find(dir string) *directory {
	if dir == "" {
		if l.top == nil {
			l.top = l.load("", &directory{included: l.ByDefault})
		}
		return l.top
	}
	parent, name := merkle.SplitPath(dir)
	above := l.find(parent)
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
		chosen: above.chosen || IncludedBy(own), own: above.own.with(dir, own), git: above.git,
		tree: above.tree, others: above.others, anyCase: above.anyCase, excluded: l.excludes(above, dir, true),
		kids: make(map[string]*directory),
	}
	d.included = d.chosen || above.included && !DisregardedBy(own)
	if !d.included {
		d.git, d.excluded = nil, nil
	}
	if tree := l.trees.At(dir); tree != nil {
		if d.tree = tree; above.tracksIn(dir) {
			d.others = append(slices.Clip(d.others), above.tree)
		} else if above.tree != nil {
			d.git, d.excluded = nil, nil
		}
	} else if former := l.trees.Former(dir); former != nil {
		d.others = append(slices.Clip(d.others), former)
	} else if d.bare = l.trees.IsBare(dir); d.bare {
		d.git = nil
	}
	if d.included && d.tree != nil && (d.tree != above.tree || !above.included) {
		d.tree.Load()
		d.anyCase = d.tree.IgnoresCase()
	}
	if d.included && d.excluded == nil {
		d.git = d.git.with(dir, l.git(dir))
	}
	return d
}

func (d *directory) tracksIn(dir string) bool { return d.tree != nil && d.tree.TracksIn(dir) }

// excludes returns the pattern that ignores a path in d unless git tracks it, or nil.
func (l *Layer) excludes(d *directory, path string, isDir bool) *ignore.Rule {
	by := d.excluded
	if by == nil && len(d.git) > 0 {
		by = d.git.find(path, isDir, func(path string, by ignore.Rule, how ignore.Leniency) bool {
			return how == ignore.OtherCase && !d.anyCase || l.spares(path, by, how)
		})
	}
	if by == nil || by.Negated || d.own.find(path, isDir, ignore.ExactCase) != nil {
		return nil
	}
	return by
}

// Rule returns the rule for a path that resonate's own patterns do not ignore, or nil. It may be negated.
func (l *Layer) Rule(path string, isDir bool) *ignore.Rule {
	dir, name := merkle.SplitPath(path)
	d := l.at(dir)
	by := l.excludes(d, path, isDir)
	if by == nil {
		if (d.tree != nil || d.others != nil) && appfiles.OwnersOf(name) != nil && d.tracks(path, isDir) {
			return &trackedRule // else it would share the rule of the file that it is named after
		}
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

// Chosen reports whether they count there because a .resonateignore includes them.
func (l *Layer) Chosen(dir string) bool { return l.at(dir).chosen }

// HasPatterns reports whether any pattern of a .gitignore applies in a directory.
func (l *Layer) HasPatterns(dir string) bool { return len(l.at(dir).git) > 0 }

// Tracks reports whether git tracks a path, or something in that directory.
func (l *Layer) Tracks(path string, isDir bool) bool {
	dir, _ := merkle.SplitPath(path)
	return l.at(dir).tracks(path, isDir)
}

func (d *directory) tracks(path string, isDir bool) bool {
	return d.tree != nil && d.tree.Tracks(path, isDir) || slices.ContainsFunc(d.others, func(t *worktree.Tree) bool { return t.Tracks(path, isDir) })
}

// Dropped reports whether git was seen to cease tracking a path, or something below it.
func (l *Layer) Dropped(path string) bool {
	dir, _ := merkle.SplitPath(path)
	tree := l.at(dir).tree
	return tree != nil && tree.Dropped(path)
}

// TopFor reports whether a path decides what is a repository or what git tracks, and returns the top of that work tree.
func (l *Layer) TopFor(path string) (top string, ok bool) {
	dir, name := merkle.SplitPath(path)
	if name == gitrepo.DirName {
		return dir, true
	}
	if tree := l.trees.WithIndex(path); tree != nil {
		return tree.Top, true
	}
	if !strings.HasSuffix(dir, gitrepo.DirName) || !worktree.MayDecide(name) {
		return "", false
	}
	if top, name := merkle.SplitPath(dir); name == gitrepo.DirName {
		return top, true
	}
	return dir, true
}

// Refresh checks whether dir is the top of a work tree, and what that tracks. It reports whether other paths may be
// ignored now. The caller must then Forget dir. Of the paths that have entered or left the index, it returns only those
// that a pattern matches, or that are recorded as ignored: a checkout may just have removed their pattern.
func (l *Layer) Refresh(dir string, recorded func(path string) bool) (changed bool, news worktree.Changes) {
	d, tree := l.at(dir), l.trees.At(dir)
	if tree == nil || d.inGitDir {
		return d.tree != nil && d.tree.Top == dir || !d.inGitDir && d.bare != l.trees.IsBare(dir), news
	}
	if d.included && tree != d.tree {
		tree.Load()
	}
	news = tree.Changes()
	changed = tree != d.tree || len(news.Sparse) > 0 || d.included && d.anyCase != tree.IgnoresCase()
	news.Paths = slices.DeleteFunc(news.Paths, func(path string) bool {
		if recorded(path) {
			return false
		}
		parent, name := merkle.SplitPath(path)
		d := l.at(parent)
		for _, original := range appfiles.OwnersOf(name) {
			if l.excludes(d, merkle.Join(parent, original), false) != nil {
				return false
			}
		}
		return l.excludes(d, path, false) == nil && l.excludes(d, path, true) == nil // a submodule is a directory
	})
	return changed || len(news.Paths) > 0, news
}

// Forget drops what is cached of dir and of everything below it.
func (l *Layer) Forget(dir string) {
	if l.last = nil; dir == "" {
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

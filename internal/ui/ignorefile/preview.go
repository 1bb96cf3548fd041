package ignorefile

import (
	"context"
	"path"
	"slices"
	"strings"

	"resonate/internal/folder"
	"resonate/internal/folder/ignore"
	"resonate/internal/folder/ignore/gitignore"
	"resonate/internal/folder/ignore/worktree"
	"resonate/pkg/fs/safefs"
)

// maxListed is how many paths of each group a Preview lists.
const maxListed = 50

// A Preview says what would change if one set of rules replaced another. A directory stands for everything in it.
type Preview struct {
	Ignored   Group `json:"ignored"`   // synced now, ignored afterwards
	Included  Group `json:"included"`  // ignored now, synced afterwards
	Unchanged Group `json:"unchanged"` // ignored now and afterwards
	Checked   int   `json:"checked"`   // how many paths were checked
	Partial   bool  `json:"partial"`   // the time ran out before all were
}

// A Group is some paths, the shallowest first.
type Group struct {
	Count int     `json:"count"`
	First []Match `json:"first"`
}

// A Match is a path with the pattern that ignores it, or ignored it.
type Match struct {
	Path    string `json:"path"`
	Dir     bool   `json:"dir"`
	Pattern string `json:"pattern"`
}

func (g *Group) add(path string, dir bool, by ignore.Rule) {
	if g.Count++; len(g.First) < maxListed {
		g.First = append(g.First, Match{path, dir, by.Pattern})
	}
}

// Compare matches each path on the disk against both sets and the ignore files in subdirectories, until ctx ends. It
// leaves out the paths in skip, which no rule affects.
func Compare(ctx context.Context, root *safefs.Root, now, next Set, skip []string) Preview {
	var p Preview
	before, after := now.matcher(root), next.matcher(root)
	complete := walk(ctx, root, skip, func(name string, dir bool) bool { return !p.note(before, after, name, dir) })
	p.Partial = !complete
	return p
}

// walk visits the paths in a folder level by level, and returns false if ctx ends first. It enters a directory if visit
// returns true for it, and it can be read.
func walk(ctx context.Context, root *safefs.Root, skip []string, visit func(name string, dir bool) bool) bool {
	for dirs := []string{"."}; len(dirs) > 0; dirs = dirs[1:] {
		entries, _ := root.ReadDir(dirs[0])
		slices.SortFunc(entries, func(a, b safefs.Entry) int { return strings.Compare(a.Name, b.Name) })
		for _, e := range entries {
			if ctx.Err() != nil {
				return false
			}
			name := path.Join(dirs[0], e.Name)
			if e.Name == folder.StateDir || slices.Contains(skip, name) {
				continue
			}
			if dir := root.KindAt(name, e) == safefs.Dir; visit(name, dir) && dir {
				dirs = append(dirs, name)
			}
		}
	}
	return true
}

// note adds a path to its group, and reports whether it has one.
func (p *Preview) note(before, after *ignore.Matcher, name string, dir bool) bool {
	p.Checked++
	oldRule, was := before.Match(name, dir)
	newRule, is := after.Match(name, dir)
	switch {
	case was && is:
		p.Unchanged.add(name, dir, newRule)
	case is:
		p.Ignored.add(name, dir, newRule)
	case was:
		p.Included.add(name, dir, oldRule)
	}
	return was || is
}

// matcher returns the rules of a set and of the ignore files in subdirectories. The own patterns have no Source.
func (s Set) matcher(root *safefs.Root) *ignore.Matcher {
	onDisk := func(name string) *ignore.File {
		data, _ := read(root, name) // the status reports an unreadable one
		return parse(name, string(data))
	}
	shared := func(dir string) *ignore.File {
		if dir == "" {
			return parse(ignore.Name, s.Shared)
		}
		return onDisk(path.Join(dir, ignore.Name))
	}
	git := func(dir string) *ignore.File { return onDisk(path.Join(dir, ignore.GitName)) }
	m := ignore.New(parse("", strings.Join(s.Own, "\n")), shared)
	layer := gitignore.New(shared, git, worktree.NewSet(root, ""), nil)
	layer.ByDefault = folder.GitCountsByDefault(root)
	m.SetFallback(layer.Rule)
	return m
}

// parse reads rules as the daemon does, whose status reports a file that is no valid text.
func parse(source, text string) *ignore.File {
	file, _ := ignore.Read(source, []byte(text))
	return file
}

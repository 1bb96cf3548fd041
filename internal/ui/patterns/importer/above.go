package importer

import (
	"path/filepath"
	"slices"
	"strings"
)

// A user may share one directory of what another program has synced. That program's list is then above the folder, and
// has applied in it too.

// findAbove returns what the lists in the directories above top exclude from it, with the patterns of the outermost
// first. They are relative to top.
func findAbove(top string) (*Import, error) {
	all := new(Import)
	dir, err := filepath.Abs(top)
	if err != nil {
		return nil, err
	}
	if real, err := filepath.EvalSymlinks(dir); err == nil { // a new folder may not exist yet
		dir = real
	}
	var names []string // from dir to the folder
	for dir != filepath.Dir(dir) {
		dir, names = filepath.Dir(dir), slices.Insert(names, 0, filepath.Base(dir))
		for _, t := range slices.Backward(tools) {
			if !has(dir, t.list) {
				continue
			}
			im := &Import{top: dir}
			if err := t.read(im, filepath.Join(dir, t.list)); err != nil {
				return nil, err
			}
			im.Tools, im.Lists = []string{t.name}, []string{strings.Repeat("../", len(names)) + t.list}
			im.Patterns = rebaseAll(im.Patterns, names)
			all.putFirst(im)
		}
	}
	return all, nil
}

// putFirst adds what another Import has found, with the lowest priority.
func (im *Import) putFirst(other *Import) {
	for _, tool := range other.Tools {
		im.note(tool)
	}
	im.Lists, im.InexactLines = append(im.Lists, other.Lists...), append(im.InexactLines, other.InexactLines...)
	im.Patterns, im.size = slices.Concat(other.Patterns, im.Patterns), im.size+other.size
}

// rebaseAll converts the patterns of a directory for the folder below it that names lead to. If they exclude that
// folder, or all in it, the user has overruled them by sharing it, and only the narrower patterns are kept.
func rebaseAll(patterns, names []string) (rebased []string) {
	for _, p := range patterns {
		rebased = append(rebased, rebase(p, names)...)
	}
	if slices.ContainsFunc(rebased, isException) && !matcherOf(patterns).Ignored(strings.Join(names, "/"), true) {
		return rebased
	}
	var narrow []string
	for _, p := range rebased {
		if name, is := strings.CutPrefix(p, "!"); is {
			narrow = append(narrow, except(name)...) // the pattern to which it was an exception may be dropped
		} else if strings.Trim(p, "*/") != "" {
			narrow = append(narrow, p)
		}
	}
	return narrow
}

// rebase converts one pattern. There is no result if it matches nothing in the folder.
func rebase(pattern string, names []string) (rebased []string) {
	p := strings.TrimPrefix(pattern, "!")
	body := strings.TrimSuffix(p, "/")
	if !strings.Contains(body, "/") { // a name at any depth
		return []string{pattern}
	}
	sign, slash := pattern[:len(pattern)-len(p)], p[len(body):]
	parts := strings.Split(strings.TrimPrefix(body, "/"), "/")
	reached := []int{0} // the parts at which a match may continue
	for _, name := range names {
		var next []int
		for _, i := range reached {
			for ; i < len(parts) && parts[i] == "**"; i++ {
				next = append(next, i)
			}
			if i+1 < len(parts) && matcherOf([]string{"/" + parts[i]}).Ignored(name, true) {
				next = append(next, i+1)
			}
		}
		slices.Sort(next)
		reached = slices.Compact(next)
	}
	for _, i := range reached {
		rebased = append(rebased, sign+"/"+strings.Join(parts[i:], "/")+slash)
	}
	return rebased
}

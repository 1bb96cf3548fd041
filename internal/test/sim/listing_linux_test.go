package sim

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"resonate/internal/folder"
	"resonate/pkg/appfiles/gitrepo"
)

// A listing is what a user sees at and below a path, by relative paths.
type listing map[string]file

type file struct {
	mode    fs.FileMode
	content string // or the target of a symbolic link
	tag     string
}

// list leaves out resonate's own directory.
func list(top string) listing {
	found := make(listing)
	_ = filepath.Walk(top, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return nil // nothing is there
		}
		if info.Name() == folder.StateDir {
			return fs.SkipDir
		}
		f := file{mode: info.Mode()}
		if f.mode.IsRegular() {
			text, _ := os.ReadFile(path)
			f.content = string(text)
		} else if !f.mode.IsDir() {
			f.content, _ = os.Readlink(path)
		}
		var tag [16]byte
		if n, err := unix.Lgetxattr(path, tagName, tag[:]); err == nil {
			f.tag = string(tag[:n])
		}
		found[strings.TrimPrefix(path[len(top):], "/")] = f
		return nil
	})
	return found
}

// differences returns the paths at which two listings differ, sorted.
func (l listing) differences(other listing) []string {
	all := maps.Clone(l)
	maps.Copy(all, other)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(path string) bool {
		return l[path] == other[path] || gitrepo.RoleOf(path) == gitrepo.Index && l[path].stagesSame(other[path])
	})
}

// stagesSame reports whether two git indexes differ only by a refresh, which stays on its machine.
func (f file) stagesSame(other file) bool {
	mine, valid := gitrepo.ParseIndex([]byte(f.content))
	theirs, _ := gitrepo.ParseIndex([]byte(other.content))
	return valid && mine == theirs && f.mode == other.mode
}

// lines returns the lines of all texts.
func (l listing) lines() map[string]bool {
	all := make(map[string]bool)
	for _, f := range l {
		if t, ok := parseText(f.content); ok {
			for _, line := range t.lines() {
				all[line] = true
			}
		}
	}
	return all
}

// summary is how a script names a content: "dir", "->TARGET", or the words of a text.
func (f file) summary() string {
	t, whole := parseText(f.content)
	switch {
	case f.mode.IsDir():
		return "dir"
	case f.mode&fs.ModeSymlink != 0:
		return "->" + f.content
	case !whole:
		return fmt.Sprintf("%.24q", f.content)
	}
	return strings.Join(slices.Compact(t.words[:]), "+")
}

func (f file) String() string {
	if f == (file{}) {
		return "nothing"
	}
	return strings.TrimSpace(fmt.Sprintf("%s %o %s", f.summary(), f.mode.Perm(), f.tag))
}

// summaries returns the summary of each entry. A conflict copy has the name of its file with ".conflict".
func summaries(l listing) map[string]string {
	all := make(map[string]string)
	for path, f := range l {
		if path != "" {
			all[conflictTag.ReplaceAllString(path, ".conflict")] = f.summary()
		}
	}
	return all
}

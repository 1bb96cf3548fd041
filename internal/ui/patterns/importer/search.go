package importer

import (
	"cmp"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"resonate/internal/folder"
	"resonate/internal/folder/ignore"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// maxSampled is how many paths search visits in a folder with no sign of Nextcloud or Dropbox. A start waits for it.
const maxSampled = 5000

// search adds the exclusions that are below the top: Nextcloud's further lists, and Dropbox's marks.
func (im *Import) search() (err error) {
	excluded, visited := matcherOf(im.Patterns), 0
	mayHaveMore := im.isInToolsFolder()
	walk(im.top, func(path string, isDir bool) error {
		if visited++; err != nil || visited > maxSampled && !mayHaveMore {
			return fs.SkipAll
		}
		if excluded.Ignored(path, isDir) {
			return fs.SkipDir
		}
		if isMarked(filepath.Join(im.top, path)) {
			im.note(dropbox)
			im.add(patternFor(path))
			im.Marked++
			mayHaveMore = true
			return fs.SkipDir
		}
		if isDir && has(filepath.Join(im.top, path), nextcloudList) {
			im.note(nextcloud, nextcloudList)
			err, mayHaveMore = im.readList(path+"/"+nextcloudList, byLine(fromNextcloud(path))), true
		}
		return nil
	})
	return err
}

// isInToolsFolder reports whether the folder, or a directory above it, was synced by Nextcloud or Dropbox.
func (im *Import) isInToolsFolder() bool {
	for dir := im.top; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if has(dir, ".dropbox") || has(dir, ".dropbox.cache") || has(dir, ".nextcloudsync.log") {
			return true
		}
	}
	return slices.Contains(im.Tools, dropbox) || slices.Contains(im.Tools, nextcloud)
}

// walk visits the paths in the folder top, level by level, as far as a scan would. If visit returns fs.SkipDir, it
// does not enter that path, and with fs.SkipAll it ends.
func walk(top string, visit func(path string, isDir bool) error) {
	root, err := safefs.Open(top)
	if err != nil {
		return // the start reports that
	}
	defer root.Close()
	ours, _ := root.Info()
	for dirs := []string{""}; len(dirs) > 0; dirs = dirs[1:] {
		entries, _ := root.ReadDir(cmp.Or(dirs[0], ".")) // a scan reports one that cannot be read
		for _, e := range entries {
			path := merkle.Join(dirs[0], e.Name)
			isDir := root.KindAt(path, e) == safefs.Dir
			if isDir {
				if info, err := root.Lstat(path); err != nil || info.Device != ours.Device || e.Name == folder.StateDir {
					continue
				}
			}
			if skip := visit(path, isDir); skip == fs.SkipAll {
				return
			} else if skip == nil && isDir {
				dirs = append(dirs, path)
			}
		}
	}
}

func matcherOf(patterns []string) *ignore.Matcher {
	own, _ := ignore.ParseText("", []byte(strings.Join(patterns, "\n"))) // they include nothing
	return ignore.New(own, func(string) *ignore.File { return nil })
}

// patternFor returns the pattern for a path, with ? for each byte that a line of UTF-8 cannot have.
func patternFor(path string) string {
	return "/" + strings.Map(func(r rune) rune {
		if r == utf8.RuneError || r == '\n' || r == '\r' {
			return '?'
		}
		return r
	}, ignore.Escape(path))
}

// Package importer finds what another sync program has left out of a folder, and converts that to ignore patterns. It
// reads the lists of Syncthing, Nextcloud, Dropbox, Resilio Sync and Seafile, and the marks that Dropbox puts on files.
// It changes nothing.
package importer

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"resonate/internal/folder/ignore"
	"resonate/internal/ui/display"
	"resonate/pkg/text/textfile"
)

// A tool is another sync program.
type tool struct {
	name  string
	list  string   // its list of exclusions, from the top of the folder, or ""
	files []string // what else it keeps there; a name with a slash proves whose directory that is
	read  func(im *Import, path string) error
}

const (
	dropbox, nextcloud = "Dropbox", "Nextcloud"
	nextcloudList      = ".sync-exclude.lst"
)

// tools begins with those that have exceptions, so that these cannot override what the others exclude.
var tools = []tool{
	{"Syncthing", ".stignore", []string{".stversions", ".stfolder"}, (*Import).readStignore},
	{dropbox, "rules.dropboxignore", []string{".dropbox", ".dropbox.cache"}, byLine(fromDropbox)},
	{"Resilio Sync", ".sync/IgnoreList", []string{".sync/ID"}, byLine(fromResilio)},
	{"Seafile", "seafile-ignore.txt", nil, byLine(fromSeafile)},
	{"Google Drive", "", []string{".tmp.drivedownload", ".tmp.driveupload"}, nil},
	{nextcloud, nextcloudList, []string{".sync_*.db", "._sync_*.db", ".sync_*.db-shm", ".nextcloudsync.log", ".owncloudsync.log"}, byLine(fromNextcloud(""))},
}

// An Import is what a folder takes over from other sync programs.
type Import struct {
	Tools        []string // their names
	Files        []string // patterns for the files that they keep for themselves
	Lists        []string // the paths of their lists, from the top of the folder
	Marked       int      // how many paths have Dropbox's mark
	InexactLines []InexactLine
	Patterns     []string // for all of that; the later one wins

	top  string
	size int // of Patterns, in bytes
}

// An InexactLine is a line of a list that has no exact equivalent.
type InexactLine struct {
	Line
	Cause string
}

// A Line is one line of a list, without the spaces around it.
type Line struct {
	File   string // its path
	Number int
	Text   string
}

const notUnderstood = "is not understood"

// Find returns what the folder top takes over. It fails if a list is there, and cannot be read.
func Find(top string) (*Import, error) {
	im := &Import{top: top}
	above, err := findAbove(top)
	if err != nil {
		return nil, err
	}
	for _, t := range tools {
		for _, pattern := range slices.Concat([]string{t.list}, t.files) {
			if has(top, pattern) {
				name, _, _ := strings.Cut(pattern, "/")
				im.note(t.name, "/"+name)
			}
		}
		if has(top, t.list) {
			if err := im.readList(t.list, t.read); err != nil {
				return nil, err
			}
		}
	}
	im.putFirst(above)
	if err := im.search(); err != nil {
		return nil, err
	}
	if im.add(im.Files...); im.size > ignore.MaxSize {
		return nil, errors.New("they make more than 1 MiB of patterns")
	}
	return im, nil
}

// has reports whether a name in dir matches a pattern, which may be "". A name that cannot be looked up counts.
func has(dir, pattern string) bool {
	if strings.Contains(pattern, "*") {
		found, _ := fs.Glob(os.DirFS(dir), pattern) // the patterns are well-formed
		return len(found) > 0
	}
	path := filepath.Join(dir, pattern)
	_, err := os.Lstat(path)
	if errors.Is(err, fs.ErrPermission) && strings.Contains(pattern, "/") {
		_, err = os.Lstat(filepath.Dir(path))
	}
	return pattern != "" && err == nil
}

// note records a tool, and patterns for its own files.
func (im *Import) note(tool string, files ...string) {
	if !slices.Contains(im.Tools, tool) {
		im.Tools = append(im.Tools, tool)
	}
	for _, file := range files {
		if !slices.Contains(im.Files, file) {
			im.Files = append(im.Files, file)
		}
	}
}

func (im *Import) readList(list string, read func(*Import, string) error) error {
	im.Lists = append(im.Lists, list)
	return read(im, filepath.Join(im.top, list))
}

// add appends patterns, unless they have become too many.
func (im *Import) add(patterns ...string) {
	for _, p := range patterns {
		if im.size += len(p) + 1; im.size <= ignore.MaxSize {
			im.Patterns = append(im.Patterns, p)
		}
	}
}

// readLines returns the lines of a list that are not empty.
func readLines(path string) (lines []Line, err error) {
	text, err := readText(path)
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		err = failed.Err
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", display.Name(path), err)
	}
	for i, line := range strings.Split(string(textfile.Newlines(text)), "\n") {
		if line = strings.TrimSpace(line); line != "" {
			lines = append(lines, Line{path, i + 1, line})
		}
	}
	return lines, nil
}

func readText(path string) ([]byte, error) {
	switch info, err := os.Stat(path); {
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, errors.New("it is not a regular file")
	case info.Size() > ignore.MaxSize:
		return nil, errors.New("it is longer than 1 MiB")
	}
	saved, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return textfile.Decode(saved)
}

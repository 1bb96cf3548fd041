// Package dirchanges watches directories on Windows with ReadDirectoryChangesW, and reports changes as fsnotify does on
// Linux.
//
// One handle on the root watches the whole tree. The Windows backend of fsnotify is not used, because it opens each
// directory, and Windows refuses to rename a directory while a handle below it is open.
//
// Wine's watch of a tree misses the directories that were there before it. New finds that out, and then opens a handle
// for each directory.
package dirchanges

import (
	"path"
	"regexp"
	"strings"

	"github.com/fsnotify/fsnotify"
)

// Rescan is the operation of an event that names a directory in which something unknown has changed.
const Rescan fsnotify.Op = 1 << 30

// The actions of FILE_NOTIFY_INFORMATION.
const (
	added = 1 + iota
	removed
	modified
	renamedFrom
	renamedTo
)

// shortName matches an alias such as REPORT~1.DOC. Windows reports a change under the name that the program has used.
var shortName = regexp.MustCompile(`^[^. ]{1,6}~[0-9]{1,6}(\.[^. ]{1,3})?$`)

// dirSet holds the watched directories by their paths in upper case. Paths are relative to the root, with slashes.
type dirSet map[string]string

func (s dirSet) add(dir string)    { s[strings.ToUpper(dir)] = dir }
func (s dirSet) remove(dir string) { delete(s, strings.ToUpper(dir)) }

// find returns the spelling of a watched directory.
func (s dirSet) find(dir string) (string, bool) {
	spelled, ok := s[strings.ToUpper(dir)]
	return spelled, ok
}

// translate returns the events for an action on a path. There are none outside the watched directories.
func (s dirSet) translate(action uint32, rel string) []fsnotify.Event {
	var events []fsnotify.Event
	if dir, ok := s.withAlias(rel); ok {
		events = append(events, fsnotify.Event{Name: dir, Op: Rescan})
	}
	if dir, ok := s.find(path.Dir(rel)); ok {
		_, isDir := s.find(rel)
		events = append(events, fsnotify.Event{Name: path.Join(dir, path.Base(rel)), Op: operation(action, isDir)})
	}
	return events
}

// withAlias returns the watched directory in which a path continues with what may be a short name.
func (s dirSet) withAlias(rel string) (dir string, ok bool) {
	if !strings.Contains(rel, "~") {
		return "", false
	}
	for {
		if _, known := s.find(rel); known || rel == "." {
			return "", false
		}
		if dir, ok := s.find(path.Dir(rel)); ok {
			return dir, shortName.MatchString(path.Base(rel))
		}
		rel = path.Dir(rel)
	}
}

func operation(action uint32, isDir bool) fsnotify.Op {
	switch {
	case action == added || action == renamedTo:
		return fsnotify.Create
	case action == removed:
		return fsnotify.Remove
	case action == renamedFrom:
		return fsnotify.Rename
	case isDir:
		return fsnotify.Chmod // changes inside it raise their own events
	}
	return fsnotify.Write // Windows does not tell a write from a change of attributes
}

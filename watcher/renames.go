package watcher

import (
	"reflect"
	"strings"

	"github.com/fsnotify/fsnotify"
)

// A Rename is a pair of events that the kernel has marked as the two names of one rename. Linux does that, and
// Windows within one directory.
type Rename struct{ From, To string }

// maxRenames is the number of renames that a batch lists. The paths of further ones are still reported.
const maxRenames = 4096

// noteRename lists the rename that has given rel its name, if ev is of one.
func (w *Watcher) noteRename(ev fsnotify.Event, rel string) {
	if !ev.Has(fsnotify.Create) || len(w.pending.renames) >= maxRenames {
		return
	}
	if from, ok := strings.CutPrefix(oldName(ev), w.prefix); ok && !w.o.Skip(from) {
		w.pending.renames = append(w.pending.renames, Rename{from, rel})
	}
}

// oldName returns the name from which the file of a Create event was renamed, or "". fsnotify pairs the two events, and
// prints the result, but does not export it. TestRenamesArePaired fails if a new version has no such field.
func oldName(ev fsnotify.Event) string {
	if field := reflect.ValueOf(ev).FieldByName("renamedFrom"); field.Kind() == reflect.String {
		return field.String()
	}
	return ""
}

// largeTree is the number of directories from which a renamed tree is rescanned, and not reported path by path.
const largeTree = 64

// A leftTree is such a tree whose old name was that of the last event. The zero value is none.
type leftTree struct {
	path string
	id   identity
}

// isMovedTree reports whether a new directory is that tree, and the reader knows of all else that has happened.
func (w *Watcher) isMovedTree(left leftTree, id identity) bool {
	alone := w.pending.n == 1 && len(w.pending.rescan)+len(w.todo)+len(w.settling.files) == 0
	return left.path != "" && left.id == id && alone && w.pending.at(left.path) != 0
}

// reportMovedTree reports both names of that tree at once, and a rescan of it when it is watched again.
func (w *Watcher) reportMovedTree(left leftTree, rel string) {
	delete(w.renamed, left.id)
	w.pending.tree = Rename{left.path, rel}
	w.walkAgain(rel)
	w.report(rel)
}

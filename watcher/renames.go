package watcher

import (
	"reflect"
	"strings"

	"github.com/fsnotify/fsnotify"
)

// A Rename is a pair of events that the kernel has marked as the two names of one rename. Only inotify does that.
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

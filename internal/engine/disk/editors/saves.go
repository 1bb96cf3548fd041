package editors

import (
	"maps"
	"runtime"
	"time"

	"resonate/merkle"
)

// A save that gives a document a new inode renames a file: a temporary one to the document's name, or the document to a
// backup name. A new inode without a rename means that the file was deleted first, however briefly.

// A renameEvent is the last rename that has given or taken the name of a synced file.
type renameEvent struct {
	at     time.Time
	synced merkle.Hash // the content that the path had in the tree
}

// NoteRename is called with each rename that an event reports.
func (l *List) NoteRename(from, to string) {
	for _, path := range [...]string{from, to} {
		if l.Tree.Kind(path) == merkle.File {
			l.renamedAt[path] = renameEvent{at: time.Now(), synced: l.Tree.Get(path).Content}
		}
	}
	if f := l.replaced[to]; f != nil {
		f.savedOver, l.changed = true, true
	}
	l.noteRenamedArrival(from, to)
	l.noteFinished(from, to)
}

// MayBeSavedByRename reports whether a rename may have replaced the synced file at path. Only Linux reports them all.
func (l *List) MayBeSavedByRename(path string) bool {
	event, renamed := l.renamedAt[path]
	return renamed && l.isSynced(path, event.synced) || runtime.GOOS != "linux"
}

func (l *List) isSynced(path string, content merkle.Hash) bool {
	e := l.Tree.Get(path)
	return e.Live() && e.Content == content
}

// dropRenameEvents bounds the list. A save that is published even later is judged by its content.
func (l *List) dropRenameEvents(now time.Time) {
	maps.DeleteFunc(l.renamedAt, func(_ string, event renameEvent) bool { return now.Sub(event.at) > saveTime })
}

// RemovedAfterSave is MadeOn for a file that is gone. It reports whether a save had replaced the unread synced version
// by then. What the user has deleted or renamed is that save.
func (l *List) RemovedAfterSave(path string) (opened *merkle.Entry, unseen bool) {
	f := l.current(path)
	if f == nil {
		return nil, false
	}
	l.look(f)
	if !f.unread || !f.savedOver || !f.opened.Live() {
		return nil, false
	}
	return f.opened, true
}

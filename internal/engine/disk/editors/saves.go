package editors

import (
	"resonate/merkle"
)

// NoteRename is called with each rename that an event reports.
func (l *List) NoteRename(from, to string) {
	if f := l.replaced[to]; f != nil {
		f.savedOver, l.changed = true, true
	}
	l.noteRenamedArrival(from, to)
	l.noteFinished(from, to)
}

func (l *List) isSynced(path string, content merkle.Hash) bool {
	e := l.Tree.Get(path)
	return e.Live() && e.Content == content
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

package editors

import (
	"slices"

	"resonate/merkle"
	"resonate/pkg/fs/atime"
)

// An editor does not read its own save, and still has it in memory. So the read on which a save was made counts for
// the saved version too. The list has those paths until a peer's version arrives there.

// maxLoaded bounds the list. The oldest are dropped.
const maxLoaded = 4096

func (l *List) isLoaded(path string) bool { return l.inLoaded[path] }

// noteSave is called for a file that differs from its record.
func (l *List) noteSave(path string) {
	recorded, a := l.Recorded(path), l.arrivals[path]
	if recorded.Kind != merkle.File || recorded.Size == 0 || !isDocument(path) || l.isLoaded(path) {
		return
	}
	readArrival := a != nil && a.fate == read && l.isSynced(path, a.content)
	if readArrival || atime.WasReadSince(l.Folder.Root, path, recorded.Inode, recorded.CTime) {
		l.NoteLoaded(path)
	}
}

// NoteLoaded notes that the program which has saved a file had read a version of it.
func (l *List) NoteLoaded(path string) {
	if !l.isLoaded(path) {
		l.addLoaded(path)
		l.appendToSaved(stored{loaded: []string{path}})
	}
}

func (l *List) addLoaded(path string) {
	if l.isLoaded(path) {
		return
	}
	if len(l.loaded) == maxLoaded {
		delete(l.inLoaded, l.loaded[0])
		l.loaded = l.loaded[1:]
	}
	l.loaded, l.inLoaded[path] = append(l.loaded, path), true
}

func (l *List) takeLoaded(path string) {
	if l.isLoaded(path) {
		i := slices.Index(l.loaded, path)
		delete(l.inLoaded, path)
		l.loaded, l.changed = slices.Delete(l.loaded, i, i+1), true
	}
}

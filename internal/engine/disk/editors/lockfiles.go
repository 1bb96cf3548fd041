package editors

import (
	"slices"
	"strings"

	"resonate/merkle"
)

// lockNames are what LibreOffice, Vim and Emacs put around the name of a document, for a file that says it is open.
var lockNames = [...]struct{ prefix, suffix string }{{".~lock.", "#"}, {".", ".swp"}, {".#", ""}}

// LockFiles returns the paths of the files by which editors show that they have a document open.
func LockFiles(document string) (paths [len(lockNames)]string) {
	dir, name := merkle.SplitPath(document)
	for i, n := range lockNames {
		paths[i] = merkle.Join(dir, n.prefix+name+n.suffix)
	}
	return paths
}

// DocumentOf returns the document whose lock file is at path, or "".
func DocumentOf(path string) string {
	dir, name := merkle.SplitPath(path)
	for _, n := range lockNames {
		if len(name) > len(n.prefix)+len(n.suffix) && strings.HasPrefix(name, n.prefix) && strings.HasSuffix(name, n.suffix) {
			return merkle.Join(dir, name[len(n.prefix):len(name)-len(n.suffix)])
		}
	}
	return ""
}

// OfficeLockFile returns the path of LibreOffice's lock file. The other editors look at a file just before they write
// it, and ask if it has changed.
func OfficeLockFile(document string) string {
	dir, name := merkle.SplitPath(document)
	return merkle.Join(dir, lockNames[0].prefix+name+lockNames[0].suffix)
}

// NoteChange is called with each change that a program on this machine makes.
func (l *List) NoteChange(path string) {
	if DocumentOf(path) != "" && len(l.wroteLock) < maxListed {
		l.wroteLock[path] = true
	}
}

// WroteLock reports whether a program here has written a lock file since that came into being. Editors on two machines
// share one, so its last author does not tell. It stays true until the file was gone at two looks in a row: LibreOffice
// removes it at the start of each save, and then makes it again.
func (l *List) WroteLock(path string) bool {
	_, wrote := l.wroteLock[path]
	return wrote
}

func (l *List) lookAtLockFiles() {
	for path, existed := range l.wroteLock {
		if l.wroteLock[path] = l.exists(path); !existed && !l.wroteLock[path] {
			delete(l.wroteLock, path)
		}
	}
}

// LockRemoved notes that a peer has removed the lock file of an editor on this machine. That editor has not left, and
// nothing will show when it does.
func (l *List) LockRemoved(path string) {
	document := DocumentOf(path)
	if path != OfficeLockFile(document) {
		return
	}
	l.noteStillOpen(document)
	if f := l.replaced[document]; f != nil {
		f.byLock, l.changed = false, true
	}
}

func (l *List) hasLockFile(document string) bool {
	locks := LockFiles(document)
	return slices.ContainsFunc(locks[:], l.exists)
}

func (l *List) exists(path string) bool {
	_, err := l.Folder.Root.Lstat(path)
	return err == nil
}

package editors

import "resonate/index"

// A program that saves by way of a temporary file has the document itself closed, so no version waits for it. A file
// that it began before a version came in, and went on writing afterwards, cannot have been made on that version.

// maxUnfinished bounds the list, from which a renamed file is never taken.
const maxUnfinished = 4096

// NoteRead notes whether a file was open for writing when the daemon read it.
func (l *List) NoteRead(path string, inode uint64, open bool) {
	switch {
	case !open && l.unfinished[inode] == path:
		delete(l.unfinished, inode)
	case !open, l.unfinished[inode] != "": // the program may have renamed it, and opened it again
	case len(l.unfinished) >= maxUnfinished:
		l.unfinished = map[uint64]string{inode: path}
	default:
		l.unfinished[inode] = path
	}
}

// WasWrittenAcross reports whether the file now at path was being written when the one that it replaces was put there.
// mayBeFinished says that it may be a document of its own, which a user has edited and then renamed. It then counts
// only if it was never seen closed under that other name.
func (l *List) WasWrittenAcross(path string, now, replaced index.Disk, mayBeFinished bool) bool {
	if first := l.renamedAt[path]; first.across != 0 && first.across != now.Inode && l.isSynced(path, first.synced) {
		return now.MTime >= replaced.CTime // a further save has replaced that file before it was read
	}
	other := l.unfinished[now.Inode]
	if now.MTime < replaced.CTime || mayBeFinished && (other == "" || other == path) {
		return false
	}
	return l.isOlderFile(path, now.Inode, replaced.Inode, replaced.CTime)
}

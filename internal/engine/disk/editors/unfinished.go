package editors

import (
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A program that saves by way of a temporary file has the document itself closed, so no version waits for it. A file
// that it began before a version came in, and went on writing afterwards, cannot have been made on that version.

// maxUnfinished bounds the list, from which a renamed file is never taken.
const maxUnfinished = 4096

// An openFile was open for writing when it was last read.
type openFile struct {
	path  string
	ctime int64
}

// NoteRead notes whether a file was open for writing when the daemon read it.
func (l *List) NoteRead(path string, info safefs.Info, open bool) {
	switch known := l.unfinished[info.Inode].path; {
	case !open && known == path:
		delete(l.unfinished, info.Inode)
	case !open, known != "" && known != path: // the program may have renamed it, and opened it again
	default:
		if max(len(l.unfinished), len(l.unfinishedAt)) >= maxUnfinished {
			clear(l.unfinished)
			clear(l.unfinishedAt)
		}
		l.unfinished[info.Inode], l.unfinishedAt[path] = openFile{path, info.CTime}, info.Inode
	}
	if !open {
		delete(l.unfinishedAt, path)
	}
}

// WasWrittenAcross reports whether the file now at path was being written when the one that it replaces was put there.
// mayBeFinished says that it may be a document of its own, which a user has edited and then renamed. It then counts
// only if it was never seen closed under that other name.
func (l *List) WasWrittenAcross(path string, now, replaced index.Disk, mayBeFinished bool) bool {
	if inode, uploaded := l.uploads[path]; uploaded && inode == now.Inode {
		return false
	}
	other := l.unfinished[now.Inode].path
	if !l.isReceived(path) || now.MTime < replaced.CTime || mayBeFinished && (other == "" || other == path) {
		return false
	}
	return l.isOlderFile(path, now.Inode, replaced.Inode, replaced.CTime)
}

// isReceived reports whether a peer's version has put the synced file at path. A user may have put the same content
// there again, which this node has then published with its new date.
func (l *List) isReceived(path string) bool {
	e := l.Tree.Get(path)
	return e.Live() && e.Kind == merkle.File && e.Version.Author != l.Self && e.Version.Origin().Node != l.Self
}

// noteFinished is called when the file from was renamed to a path. If it was unfinished when the synced version came,
// that version is gone unseen, whatever further saves replace the file before it is read.
func (l *List) noteFinished(from, path string) {
	temp, old := l.unfinished[l.unfinishedAt[from]], l.Recorded(path)
	if delete(l.unfinishedAt, from); temp.path != from || temp.ctime >= old.CTime || !l.isReceived(path) {
		return
	}
	f := replaced{path: path, content: l.Tree.Get(path).Content, inode: old.Inode, came: old.CTime, since: old.CTime}
	if known := l.current(path); known != nil {
		f.opened, f.came = known.opened, known.came
	}
	f.unread, f.savedOver = true, true
	l.put(&f)
}

// findFinished looks for the unfinished files that have just been renamed, for a node that gets no more events.
func (l *List) findFinished() {
	for from, inode := range l.unfinishedAt {
		if l.exists(from) {
			continue
		}
		dir, _ := merkle.SplitPath(from)
		for name := range l.Tree.Children(dir) {
			path := merkle.Join(dir, name)
			if info, err := l.Folder.Root.Lstat(path); err == nil && info.Inode == inode {
				l.noteFinished(from, path)
			}
		}
	}
}

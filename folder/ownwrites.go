package folder

import (
	"io/fs"
	"maps"
	"sync"
	"syscall"

	"resonate/index"
)

// OwnWrites remembers the files and symlinks that the daemon has just put in place. These are recorded already, so the
// watcher can skip their events. A file that is not remembered is looked at like any other. It is safe for concurrent
// use.
type OwnWrites struct {
	mu       sync.Mutex
	now, old map[string]ownFile
}

// An ownFile is what a file was when it was put in place.
type ownFile struct {
	inode              uint64
	size, mtime, ctime int64
	mode               uint32
	racy               bool
	renamed            int64 // its ctime after the rename that put it in place; 0: not known
}

// maxOwn is how many files a generation has; there are two.
const maxOwn = 4096

// Add notes that disk is about to be put at path. racy tells that a change of its attributes may leave its ctime as it
// is, because that tick of the clock is not over.
func (o *OwnWrites) Add(path string, disk index.Disk, racy bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.now == nil || len(o.now) >= maxOwn {
		o.old, o.now = o.now, make(map[string]ownFile)
	}
	o.now[path] = ownFile{disk.Inode, disk.Size, disk.MTime, disk.CTime, disk.Mode, racy, 0}
}

// Renamed notes the ctime that a file has got by its rename to path. With another one, a user has moved it away and
// back, and may have changed its attributes under the other name. That does not hold for a file with several names:
// its ctime changes as the daemon makes each of them.
func (o *OwnWrites) Renamed(path string, ctime int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if f, ok := o.now[path]; ok {
		f.renamed = ctime
		o.now[path] = f
	}
}

// Has tells the watcher whether the file at path is still the one that the daemon put there.
func (o *OwnWrites) Has(path string, inode uint64, fi fs.FileInfo) bool {
	f, ok := o.at(path)
	st, _ := fi.Sys().(*syscall.Stat_t)
	return ok && f.is(inode, fi) && (f.renamed == 0 || st == nil || st.Nlink > 1 || f.renamed == ctimeOf(st))
}

// Untouched is Has for a file in a directory that was not watched until now. No event tells of new attributes there, so
// its ctime counts too. A file keeps that if it comes with its directory.
func (o *OwnWrites) Untouched(path string, inode uint64, fi fs.FileInfo) (content, attributes bool) {
	f, ok := o.at(path)
	st, _ := fi.Sys().(*syscall.Stat_t)
	content = ok && f.is(inode, fi) && st != nil && f.ctime == ctimeOf(st)
	return content, content && !f.racy
}

func (o *OwnWrites) at(path string) (f ownFile, ok bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if f, ok = o.now[path]; !ok {
		f, ok = o.old[path]
	}
	return f, ok
}

func (f ownFile) is(inode uint64, fi fs.FileInfo) bool {
	return f.inode == inode && f.size == fi.Size() && f.mtime == fi.ModTime().UnixNano() &&
		(fi.Mode().Type() == fs.ModeSymlink || fi.Mode().Perm() == fs.FileMode(f.mode)&fs.ModePerm)
}

// Drop forgets path, and tells whether it was remembered. The caller is about to look at path, and from then on the
// record counts. Otherwise the file could go, and come back unnoticed after its deletion was published.
func (o *OwnWrites) Drop(path string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	_, now := o.now[path]
	_, old := o.old[path]
	delete(o.now, path)
	delete(o.old, path)
	return now || old
}

// DropBelow is Drop for all below a directory.
func (o *OwnWrites) DropBelow(dir string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	below := Below(dir)
	for _, files := range []map[string]ownFile{o.now, o.old} {
		maps.DeleteFunc(files, func(path string, _ ownFile) bool { return below(path) })
	}
}

// Forget gives the memory back when all is quiet.
func (o *OwnWrites) Forget() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.now, o.old = nil, nil
}

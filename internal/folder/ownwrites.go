package folder

import (
	"io/fs"
	"maps"
	"sync"

	"resonate/internal/folder/index"
)

// OwnWrites remembers the files and symlinks that the daemon has just put in place. These are recorded already, so the
// watcher can skip their events. A file that is not remembered is scanned like any other. It is safe for concurrent
// use.
type OwnWrites struct {
	mu       sync.Mutex
	now, old map[string]ownFile
	moved    map[string]uint64 // the inodes of directories, by their new paths
}

// An ownFile is the state of a file when it was put in place.
type ownFile struct {
	inode              uint64
	size, mtime, ctime int64
	mode               uint32
	racy               bool
	renamed            int64 // its ctime after the rename that put it in place; 0 if unknown
}

// maxOwn is the number of files in each of the two generations.
const maxOwn = 4096

// Add records that disk is about to be put at path. racy means that a change of its attributes might not change its
// ctime, because the clock tick is not over yet.
func (o *OwnWrites) Add(path string, disk index.Disk, racy bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.now == nil || len(o.now) >= maxOwn {
		o.old, o.now = o.now, make(map[string]ownFile, len(o.now))
	}
	o.now[path] = ownFile{disk.Inode, disk.Size, disk.MTime, disk.CTime, disk.Mode, racy, 0}
}

// Renamed records the ctime that a file got from its rename to path. If the ctime later differs, a user has moved the
// file away and back, and may have changed its attributes under the other name. That does not apply to a file with hard
// links, whose ctime changes as the daemon creates each of them.
func (o *OwnWrites) Renamed(path string, ctime int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if f, ok := o.now[path]; ok {
		f.renamed = ctime
		o.now[path] = f
	}
}

// AddMoved records that the directory with an inode is about to be moved to path.
func (o *OwnWrites) AddMoved(path string, inode uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.moved == nil {
		o.moved = make(map[string]uint64)
	}
	o.moved[path] = inode
}

// TakeMoved reports, once, whether the daemon has moved that directory to path.
func (o *OwnWrites) TakeMoved(path string, inode uint64) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	moved, ok := o.moved[path]
	delete(o.moved, path)
	return ok && moved == inode
}

// Has reports whether the file at path is still the one that the daemon put there.
func (o *OwnWrites) Has(path string, inode uint64, fi fs.FileInfo) bool {
	f, ok := o.at(path)
	ctime, links, known := ctimeOf(fi)
	return ok && f.is(inode, fi) && (f.renamed == 0 || !known || links > 1 || f.renamed == ctime)
}

// Untouched is Has for a file in a directory that was not watched until now. Attribute changes there raised no event,
// so the ctime must match too. A file keeps its ctime when its directory is moved into place.
func (o *OwnWrites) Untouched(path string, inode uint64, fi fs.FileInfo) (content, attributes bool) {
	f, ok := o.at(path)
	ctime, _, known := ctimeOf(fi)
	content = ok && f.is(inode, fi) && known && f.ctime == ctime
	return content, content && !f.racy
}

// Remembers reports whether the daemon has put a file at path lately, whatever is there now.
func (o *OwnWrites) Remembers(path string) bool {
	_, ok := o.at(path)
	return ok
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

// Drop forgets path, and reports whether it was remembered. The caller is about to scan path, and from then on the
// record counts. Otherwise the file could vanish, and come back unnoticed after its deletion was published.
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

// Forget frees the memory. Call it when the daemon is idle.
func (o *OwnWrites) Forget() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.now, o.old, o.moved = nil, nil, nil
}

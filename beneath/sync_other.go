//go:build !linux || portable

package beneath

import (
	"errors"
	"io/fs"
	"iter"
	"path"
	"slices"
	"sync"

	"golang.org/x/sys/unix"
)

// SyncFSWaits reports whether SyncFS waits until everything is on the disk.
const SyncFSWaits = false

func syncFS(fd int) error {
	unix.Sync()
	return fullSync(fd)
}

// unsynced holds the directories in which a Root has moved or linked a name since its last SyncPaths.
type unsynced struct {
	syncing sync.Mutex // held by SyncPaths, so that none returns while another is still syncing its directories

	mu   sync.Mutex
	dirs map[string]bool
}

// add notes that the names a and b have changed.
func (u *unsynced) add(a, b string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.dirs == nil {
		u.dirs = make(map[string]bool)
	}
	u.dirs[path.Dir(a)], u.dirs[path.Dir(b)] = true, true
}

func (u *unsynced) take() map[string]bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	dirs := u.dirs
	u.dirs = nil
	return dirs
}

// parallelSyncs is the number of files that are synced at a time. A file system joins them into one commit.
const parallelSyncs = 16

// syncPaths syncs each path by itself, and then flushes the drive's cache once.
func (r *Root) syncPaths(paths iter.Seq[string]) error {
	r.unsynced.syncing.Lock()
	defer r.unsynced.syncing.Unlock()
	all := map[string]bool{".": true}
	add := func(p string) {
		for p = path.Clean(p); !all[p]; p = path.Dir(p) {
			all[p] = true
		}
	}
	moved := r.unsynced.take()
	for dir := range moved {
		add(dir)
	}
	for p := range paths {
		add(p)
	}
	unreadable, err := r.syncEach(all)
	if err == nil && unreadable {
		err = r.SyncFS() // the only way to reach a file that cannot be opened
	} else if err == nil {
		err = r.syncPath(".", fullSync)
	}
	if err != nil {
		for dir := range moved { // for the next attempt
			r.unsynced.add(dir+"/", dir+"/")
		}
	}
	return err
}

// syncEach calls fsync(2) for the paths that are files or directories. It also reports whether the mode of one forbids
// opening it.
func (r *Root) syncEach(paths map[string]bool) (unreadable bool, failed error) {
	var mu sync.Mutex
	var syncs sync.WaitGroup
	slots := make(chan struct{}, parallelSyncs)
	for p := range paths {
		slots <- struct{}{}
		syncs.Go(func() {
			err := r.syncPath(p, fsync)
			<-slots
			mu.Lock()
			defer mu.Unlock()
			switch {
			case errors.Is(err, fs.ErrPermission):
				unreadable = true
			case err != nil && !hasNothingToSync(err):
				failed = err
			}
		})
	}
	syncs.Wait()
	return unreadable, failed
}

// fsync is replaced in tests.
var fsync = unix.Fsync

// hasNothingToSync reports whether an error means that a path is neither a file nor a directory, or is impossible here.
func hasNothingToSync(err error) bool {
	return slices.ContainsFunc([]error{
		fs.ErrNotExist, unix.ENOTDIR, unix.ENAMETOOLONG, unix.EILSEQ, unix.EINVAL, ErrOutside, ErrNotRegular,
	}, func(e error) bool { return errors.Is(err, e) })
}

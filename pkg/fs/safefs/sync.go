package safefs

import (
	"cmp"
	"errors"
	"io/fs"
	"iter"
	"maps"
	"path"
	"slices"
	"sync"
	"syscall"
)

const (
	// fewPaths is how many paths, with the directories above them, are synced one by one. For more, one syncfs(2) is
	// faster, although it also waits for all that other programs have written to the file system.
	fewPaths = 128
	// parallelSyncs is how many paths are synced at a time. A file system joins them into one commit of its journal.
	parallelSyncs = 16
)

// isBulk reports whether so many paths are synced with SyncFS.
func isBulk(paths int) bool { return SyncFSWaits && paths > fewPaths }

// errReadOnly means that a file cannot be flushed because it is read-only, as on Windows. This package flushes a file
// there before it makes it read-only.
var errReadOnly = errors.New("it is read-only")

// These are replaced in tests.
var fsync, flushDrive, syncAll = syncFile, fullSync, syncFS

// SyncPaths puts on stable storage the files and directories at some paths, the directories above them, and the other
// paths that this Root has moved, linked, created with Mkdir, Symlink or WriteFile, or given new metadata. A path need
// not exist. A symbolic link is synced through its directory.
//
// It syncs the paths one by one. It calls SyncFS instead if one cannot be opened, and on Linux if they are many.
// Windows has no SyncFS, and skips a file that it cannot open for writing. A power loss may damage that one.
func (r *Root) SyncPaths(paths iter.Seq[string]) error {
	_, err := r.SyncAndIdentify(paths)
	return err
}

// SyncAndIdentify is SyncPaths, and also returns the inode of each regular file that it has synced, by path. That shows
// whether a program had moved a file away. The map is nil if the whole file system was synced.
func (r *Root) SyncAndIdentify(paths iter.Seq[string]) (inodes map[string]uint64, err error) {
	r.unsynced.syncing.Lock()
	defer r.unsynced.syncing.Unlock()
	changed := r.unsynced.take()
	defer func() {
		if err != nil { // for the next attempt
			r.unsynced.add(changed...)
		}
	}()
	names, dirs := withParents(slices.Values(changed), paths)
	if isBulk(len(names) + len(dirs)) {
		return nil, r.SyncFS()
	}
	g := syncGroup{root: r}
	r.unsynced.opening.Lock()
	inodes, err = g.syncFilesThenDirs(names, dirs)
	r.unsynced.opening.Unlock()
	if err = cmp.Or(err, g.finish()); err == nil && g.unreachable && HasSyncFS {
		return nil, r.SyncFS()
	}
	return inodes, err
}

// PauseSyncs waits until SyncPaths has no file open, and keeps it from opening any until resume is called. SyncPaths
// opens each file that this Root has just moved, which prevents or breaks a lease as any program would.
func (r *Root) PauseSyncs() (resume func()) {
	r.unsynced.opening.Lock()
	return r.unsynced.opening.Unlock
}

// withParents returns the directories above some paths, and the remaining paths. It stops once they count as bulk.
func withParents(lists ...iter.Seq[string]) (names, dirs []string) {
	isParent := map[string]bool{".": true}
	for _, paths := range lists {
		for p := range paths {
			if isBulk(len(isParent)) {
				break
			}
			if p = path.Clean(p); !isParent[p] {
				isParent[p] = false
			}
			for p = path.Dir(p); !isParent[p]; p = path.Dir(p) {
				isParent[p] = true
			}
		}
	}
	for _, p := range slices.Sorted(maps.Keys(isParent)) {
		if isParent[p] {
			dirs = append(dirs, p)
		} else {
			names = append(names, p)
		}
	}
	return names, dirs
}

// SyncEach is Sync for several paths at once, and returns the outcome of each. Where fsync(2) leaves the data in the
// drive's cache, that is flushed only once.
func (r *Root) SyncEach(paths []string) []error {
	g, errs := syncGroup{root: r}, make([]error, len(paths))
	inParallel(len(paths), func(i int) {
		p := cmp.Or(paths[i], ".")
		err := r.At("flush")
		if err == nil {
			err = ignoring(errReadOnly, whileInUse(p, func() error { return g.open(p, g.sync) }))
		}
		errs[i] = pathError("sync", p, err)
	})
	if err := g.finish(); err != nil {
		for i := range errs {
			errs[i] = cmp.Or(errs[i], err)
		}
	}
	return errs
}

// inParallel calls do with each number below n, at most parallelSyncs at a time.
func inParallel(n int, do func(i int)) {
	var calls sync.WaitGroup
	slots := make(chan struct{}, parallelSyncs)
	for i := range n {
		slots <- struct{}{}
		calls.Go(func() {
			do(i)
			<-slots
		})
	}
	calls.Wait()
}

// A syncGroup syncs files with fsync(2). They are on stable storage after finish.
type syncGroup struct {
	root *Root

	mu          sync.Mutex
	drives      map[uint64]int // by device, an open file through which finish flushes the drive's cache
	unreachable bool           // a path exists, but could not be opened
}

// syncFilesThenDirs syncs names and dirs, and returns the inodes of the regular files among them. The directories come
// last, so that if a file was missing, its removal is durable: it cannot return without its content.
func (g *syncGroup) syncFilesThenDirs(names, dirs []string) (map[string]uint64, error) {
	found, errs := make([]Info, len(names)), make([]error, len(names))
	inParallel(len(names), func(i int) {
		errs[i] = g.openIfPossible(names[i], func(fd int, info Info) error {
			if found[i] = info; info.Kind == Dir {
				return nil
			}
			return g.sync(fd, info)
		})
	})
	if err := cmp.Or(errs...); err != nil {
		return nil, err
	}
	inodes := make(map[string]uint64)
	for i, info := range found {
		switch info.Kind {
		case File:
			inodes[names[i]] = g.root.seen(info).Inode
		case Dir:
			dirs = append(dirs, names[i])
		}
	}
	errs = make([]error, len(dirs))
	inParallel(len(dirs), func(i int) { errs[i] = g.openIfPossible(dirs[i], g.sync) })
	return inodes, cmp.Or(errs...)
}

// open calls do with the file or directory at path.
func (g *syncGroup) open(path string, do func(fd int, info Info) error) error {
	fd, err := g.root.openDir(path)
	if err == syscall.ENOTDIR {
		fd, err = g.root.openUnknown(g.root.fd, path, oMetadata)
	}
	if err != nil {
		return err
	}
	defer closeFD(fd)
	info, err := fstat(fd)
	if err != nil {
		return err
	}
	if info.Kind == Other {
		return ErrNotRegular
	}
	return do(fd, info)
}

// openIfPossible is open, but returns only the error of do. A mode or another program's lease may forbid opening.
func (g *syncGroup) openIfPossible(path string, do func(fd int, info Info) error) (failed error) {
	err := g.open(path, func(fd int, info Info) error {
		failed = do(fd, info)
		return nil
	})
	if cannotOpenToSync(failed) {
		err, failed = failed, nil
	}
	if err != nil && !hasNothingToSync(err) {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.unreachable = true
	}
	return pathError("sync", path, failed)
}

// hasNothingToSync reports whether an error means that a path is neither a file nor a directory, or is impossible here.
func hasNothingToSync(err error) bool {
	return slices.ContainsFunc([]error{
		fs.ErrNotExist, syscall.ENOTDIR, syscall.ENAMETOOLONG, syscall.EILSEQ, syscall.EINVAL, ErrOutside, ErrNotRegular,
	}, func(e error) bool { return errors.Is(err, e) })
}

// sync syncs an open file.
func (g *syncGroup) sync(fd int, info Info) error {
	if err := syncWith(fsync, fd); err != nil || fsyncFlushesDrive {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if _, known := g.drives[info.Device]; known {
		return nil
	}
	kept, err := dupFD(fd)
	if err != nil {
		return err
	}
	if g.drives == nil {
		g.drives = make(map[uint64]int)
	}
	g.drives[info.Device] = kept
	return nil
}

// finish flushes the caches of the drives, unless fsync(2) has.
func (g *syncGroup) finish() (err error) {
	for _, fd := range g.drives {
		err = cmp.Or(err, syncWith(flushDrive, fd))
		closeFD(fd)
	}
	return pathError("flush the drive of", g.root.name, err)
}

// syncWith calls sync, and succeeds if the file system has no such call.
func syncWith(sync func(fd int) error, fd int) error {
	if err := retryEINTR(func() error { return sync(fd) }); !unsupported(err) {
		return err
	}
	return nil
}

// unsynced holds the paths that a Root has changed since its last SyncPaths.
type unsynced struct {
	syncing sync.Mutex // held by SyncPaths, so that none returns while another is still syncing the paths that it took
	opening sync.Mutex // held while it has those paths open

	mu    sync.Mutex
	paths map[string]bool
}

// add notes paths after they were changed. Once they count as bulk, further ones make no difference.
func (u *unsynced) add(paths ...string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.paths == nil {
		u.paths = make(map[string]bool)
	}
	for _, p := range paths {
		if !isBulk(len(u.paths)) {
			u.paths[p] = true
		}
	}
}

func (u *unsynced) take() []string {
	u.mu.Lock()
	defer u.mu.Unlock()
	paths := slices.Collect(maps.Keys(u.paths))
	u.paths = nil
	return paths
}

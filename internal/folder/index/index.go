// Package index stores resonate's state of a folder: the records of all paths in one file, and a log of the swaps that
// are about to happen.
//
// The file is a bbolt database: copy-on-write pages and two fsyncs a transaction, so that a crash at any instruction
// leaves the last committed state, and there is no recovery code here. It is a cache that a scan of the folder can
// rebuild, except for the synced versions. bbolt does not check its pages; every value carries a CRC32C over its key
// and itself, and the number of records is kept, so that damage is detected (ErrDamaged) and never mistaken for data.
// copy.go replaces the file, to give free pages back or to make a huge commit in little memory.
//
// # Layout
//
// Bucket "records" holds a record for each path, bucket "blocks" the block lists of more than one block, so that
// reading all records does not read them. Both have the same keys: the ID of the directory (8 bytes, big-endian; the
// folder itself is 1), then the name. A directory gets its ID when something below it is first recorded, and its own
// record holds it. So a renamed directory is one record under another key, its ID kept: nothing below it changes. A
// renamed file takes its block list with it, under the same new key.
//
// A path that has records below it, but no state of its own, has a record with only an ID.
//
// Bucket "bundles" holds, under the ID of a directory, one value for the small plain files that came with it (Bundle).
// Further bundles of a directory have the key of their first file. Such a file gets a record of its own when it
// changes.
//
// Bucket "state" holds "meta" (Meta) and "counters" (the last directory ID assigned, the numbers of records and
// bundles). All values are protobuf messages (block lists: see merkle.BlockList) preceded by the CRC32C of key and
// message, 4 bytes in little-endian order. Unknown fields are skipped, and dropped when the value is written again; a
// format in which that would lose something must raise Meta.Format.
package index

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"resonate/pkg/fs/durable"
)

var (
	// ErrInUse is wrapped by the error of Open when another process has the index open.
	ErrInUse = errors.New("in use by another process")

	// ErrDamaged is wrapped by errors about a file that is not a valid index. A scan rebuilds the index.
	ErrDamaged = errors.New("index damaged")

	// errNewer is wrapped by the error of Open when a newer resonate wrote the index.
	errNewer = errors.New("index was written by a newer resonate")
)

// Versions of the layout. An index with a higher version is refused.
const (
	format        = 1 // of a new index, until the first bundle is stored
	bundleFormat  = 2
	furtherFormat = 3 // since a directory has had a second bundle; a portable disk stays at or below it
	currentFormat = 4 // the layout of 3, and the node's state has no old forms: see package migrate
)

// lockWait is how long Open waits for a process that may be about to exit.
const lockWait = 200 * time.Millisecond

// An Index is an open index file. Its methods are safe for concurrent use.
type Index struct {
	path     string
	readOnly bool
	boltFile // rewrite replaces it, with both writing and mu held

	writing      sync.Mutex // held during Commit and Shrink; it guards the next three
	lastTxFailed bool       // the last transaction failed
	nameUnsynced bool       // see syncName
	copyFailed   bool

	lastBundle atomic.Pointer[readBundle]
	lastDirs   dirCache
	parking    *parkingFile // nil: no bundle is parked

	mu     sync.Mutex
	meta   Meta
	broken error // why the database is unusable; its locks may never be released
	closed bool
}

// Open opens the index at path and creates it, readable by its owner only, if there is none; the directory must
// exist. Errors wrap ErrInUse, ErrDamaged, errNewer or the error of the file system.
func Open(path string) (*Index, error) {
	x := &Index{path: path}
	err := x.guard(x.open)
	switch {
	case err == nil:
		return x, nil
	case errors.Is(err, ErrInUse):
		err = fmt.Errorf("%w: is resonate already running on this folder?", err)
	case errors.Is(err, ErrDamaged):
		err = fmt.Errorf("%w (move the file away, and a scan rebuilds it)", err)
	case errors.Is(err, errNewer):
		err = fmt.Errorf("%w: start that version, or move the file away, and a scan rebuilds it", err)
	}
	_ = x.Close()
	return nil, fmt.Errorf("open index %s: %w", path, err)
}

// OpenReadOnly opens an existing index without modifying the file, so Commit and Repair fail. The errors are those of
// Open, and fs.ErrNotExist if there is no index.
func OpenReadOnly(path string) (*Index, error) {
	x := &Index{path: path, readOnly: true}
	if err := x.guard(x.open); err != nil {
		_ = x.Close()
		return nil, fmt.Errorf("open index %s: %w", path, err)
	}
	return x, nil
}

// A boltFile is an open database.
type boltFile struct {
	file *os.File // the one that db has open
	db   *bbolt.DB
}

func (f *boltFile) open(path string, readOnly bool) (err error) {
	f.db, err = bbolt.Open(path, 0o600, &bbolt.Options{
		Timeout:      lockWait,
		FreelistType: bbolt.FreelistMapType,
		ReadOnly:     readOnly,
		OpenFile: func(name string, flag int, mode os.FileMode) (_ *os.File, err error) {
			f.file, err = durable.OpenFile(name, flag, mode)
			return f.file, err
		},
	})
	if err != nil {
		return openError(err)
	}
	return nil
}

// hasName reports whether the file is the one at path.
func (f *boltFile) hasName(path string) bool {
	open, err1 := f.file.Stat()
	named, err2 := os.Stat(path)
	return err1 == nil && err2 == nil && os.SameFile(open, named)
}

func (x *Index) open() error {
	err := x.boltFile.open(x.path, x.readOnly)
	if err == nil && !x.hasName(x.path) { // another process has replaced the file while this one waited for the lock
		_ = x.db.Close()
		err = x.boltFile.open(x.path, x.readOnly)
	}
	if err != nil {
		return err
	}
	if !x.readOnly {
		x.removeCopy()
		x.removeParked()
	}
	fresh, err := x.inspect()
	switch {
	case err != nil || !fresh:
		return err
	case x.readOnly:
		return fs.ErrNotExist
	}
	return x.create()
}

// openError maps an error of bbolt.Open to the errors of this package.
func openError(err error) error {
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return ErrInUse
	case errors.As(err, new(syscall.Errno)), errors.As(err, new(*fs.PathError)):
		return err
	}
	return fmt.Errorf("%w: %w", ErrDamaged, err)
}

// inspect reads the meta record, or reports that the database is fresh: nothing was ever committed to it.
func (x *Index) inspect() (fresh bool, err error) {
	info, err := x.file.Stat()
	if err != nil {
		return false, err
	}
	err = x.db.View(func(tx *bbolt.Tx) error {
		if tx.Size() > info.Size() {
			return fmt.Errorf("%w: file is truncated: %d bytes, %d expected", ErrDamaged, info.Size(), tx.Size())
		}
		if name, _ := tx.Cursor().First(); name == nil {
			fresh = true
			return nil
		}
		t, err := begin(tx)
		if err != nil {
			return err
		}
		x.meta, err = t.readMeta()
		return err
	})
	return fresh, err
}

// create creates the buckets, and syncs the directory that contains the file.
func (x *Index) create() error {
	err := x.db.Update(func(tx *bbolt.Tx) error {
		for _, name := range [][]byte{stateBucket, recordsBucket, blocksBucket} {
			if _, err := tx.CreateBucket(name); err != nil {
				return err
			}
		}
		t := attach(tx)
		t.counters = counters{last: rootID}
		return errors.Join(t.writeMeta(&x.meta), t.writeCounters())
	})
	if err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(x.path))
}

// Close closes the file, once running calls have ended. Further calls of Close do nothing.
func (x *Index) Close() error {
	x.mu.Lock()
	broken, closed := x.broken, x.closed
	x.closed = true
	x.mu.Unlock()
	if broken == nil { // else a commit may be blocked forever
		x.writing.Lock()
		defer x.writing.Unlock()
	}
	if !closed {
		x.DropParked()
	}
	f := x.current()
	switch {
	case closed || f.file == nil:
		return nil
	case broken != nil || f.db == nil: // db.Close might block forever; closing the file releases the lock
		if err := f.file.Close(); err != nil && !errors.Is(err, os.ErrClosed) {
			return fmt.Errorf("close index %s: %w", x.path, err)
		}
		return nil
	}
	if err := f.db.Close(); err != nil {
		return fmt.Errorf("close index %s: %w", x.path, err)
	}
	return nil
}

// current returns the file, for a caller that does not hold writing.
func (x *Index) current() boltFile {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.boltFile
}

// read calls f in a read transaction.
func (x *Index) read(f func(*bbolt.Tx) error) error {
	return x.guard(func() error {
		for {
			db, begun := x.current().db, false
			err := db.View(func(tx *bbolt.Tx) error {
				begun = true
				return f(tx)
			})
			if begun || db == x.current().db { // else rewrite has just closed it
				return err
			}
		}
	})
}

// Meta returns the meta record as of the last commit.
func (x *Index) Meta() Meta {
	x.mu.Lock()
	defer x.mu.Unlock()
	m := x.meta
	m.Members = slices.Clone(m.Members)
	return m
}

// guard calls f, which uses the database. bbolt trusts its memory map, so truncated or unreadable pages cause a fault,
// and garbage in them a panic. guard turns both into ErrDamaged, and all later calls fail with the same error.
func (x *Index) guard(f func() error) (err error) {
	if err := x.brokenBy(); err != nil {
		return err
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		p := recover()
		if p == nil {
			return
		}
		if foreign, ok := p.(callbackPanic); ok {
			panic(foreign.value)
		}
		err = fmt.Errorf("%w: %v", ErrDamaged, p)
		x.setBroken(err)
	}()
	return f()
}

func (x *Index) brokenBy() error {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.broken
}

func (x *Index) setBroken(cause error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.broken = cause
}

// A callbackPanic wraps a panic in the caller's callback, which does not indicate damage.
type callbackPanic struct{ value any }

// markCallbackPanic must be deferred around a call of the caller's callback.
func markCallbackPanic() {
	if p := recover(); p != nil {
		panic(callbackPanic{p})
	}
}

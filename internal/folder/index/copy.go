package index

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"runtime"

	"go.etcd.io/bbolt"

	"resonate/pkg/fs/durable"
)

// bbolt never gives free pages back, and keeps all that a transaction changes in memory, several times over. So an
// index that is mostly free, or mostly changed by one commit, is written as a copy, in small transactions. The copy is
// synced and then renamed over the index, and nothing else is committed until the rename is on disk. A crash therefore
// leaves the state before or after, and at most a copy that the next Open removes.

const (
	copySuffix = ".new"

	leastFree  = 1 << 20 // bytes that are worth a copy
	shrinkStep = 1 << 20 // bytes per transaction

	hugeCommit    = 8192    // changes that are worth a copy
	copyPerChange = 2 << 10 // bytes of the index that may be copied for each
	commitStep    = 2048    // changes or bundled files per transaction
)

// These are replaced in tests.
var (
	replacesOpenFile = runtime.GOOS != "windows"
	renameCopy       = durable.Rename
	syncDir          = durable.SyncDir
)

// Shrink rewrites the file if more than half of it is free. That costs less than the commits that have freed it. Reads
// go on meanwhile, and commits wait. After an error the index still has its contents. If no copy could be made, as on a
// full disk, none is tried until the index is opened again.
func (x *Index) Shrink() error {
	x.writing.Lock()
	defer x.writing.Unlock()
	if x.readOnly || x.copyFailed || x.lastTxFailed {
		return nil
	}
	err := x.guard(func() error {
		if !x.isMostlyFree() {
			return nil
		}
		_, err := x.rewrite(0, x.compactInto)
		return err
	})
	if err != nil {
		return fmt.Errorf("shrink index %s: %w", x.path, err)
	}
	return nil
}

// compactInto copies all buckets to an empty database. Unlike bbolt.Compact, it does not keep both files in memory.
func (x *Index) compactInto(db *bbolt.DB) error {
	return x.db.View(func(old *bbolt.Tx) error {
		return old.ForEach(func(name []byte, from *bbolt.Bucket) (err error) {
			c := from.Cursor()
			key, value := c.First()
			for first := true; err == nil && (first || key != nil); first = false {
				err = db.Update(func(tx *bbolt.Tx) error {
					to, err := tx.CreateBucketIfNotExists(name)
					if err != nil {
						return err
					}
					unmap(old)
					unmap(tx)
					to.FillPercent = fullPage
					for size := 0; key != nil && size < shrinkStep && err == nil; key, value = c.Next() {
						size += len(key) + len(value)
						err = to.Put(key, value)
					}
					return err
				})
			}
			return err
		})
	})
}

func (x *Index) isMostlyFree() bool {
	free := int64(x.db.Stats().FreeAlloc)
	return free >= leastFree && free > x.size()/2
}

// size returns the bytes of all pages, or 0 if the index is closed.
func (x *Index) size() (bytes int64) {
	_ = x.db.View(func(tx *bbolt.Tx) error {
		bytes = tx.Size()
		return nil
	})
	return bytes
}

// commitToCopy makes a huge commit in a copy. If done is false, the index is unchanged, and the caller makes an
// ordinary one: that needs less space, and reports the error if it has the same.
func (x *Index) commitToCopy(changes []Change, meta *Meta) (done bool, err error) {
	paths := countPaths(changes)
	if paths < hugeCommit || x.readOnly || x.copyFailed {
		return false, nil
	}
	size := x.size()
	if size == 0 || size > int64(paths)*copyPerChange {
		return false, nil
	}
	written := *meta
	if done, err = x.rewrite(size, func(db *bbolt.DB) error { return writeInSteps(db, changes, &written) }); done {
		*meta = written
	}
	return done, err
}

// writeInSteps is write in many transactions.
func writeInSteps(db *bbolt.DB, changes []Change, meta *Meta) error {
	var sorted []*Change
	err := db.View(func(tx *bbolt.Tx) error {
		t, err := begin(tx)
		if err == nil {
			sorted, err = t.inKeyOrder(changes)
		}
		return err
	})
	step := func(bundles, records []*Change) {
		if err == nil {
			err = db.Update(func(tx *bbolt.Tx) error {
				t, err := begin(tx)
				if err != nil {
					return err
				}
				unmap(tx)
				t.records.FillPercent = fullPage
				return t.write(bundles, records, meta)
			})
		}
	}
	for bundles := range inSteps(sorted, bundledFiles) {
		step(bundles, nil)
	}
	for records := range inSteps(sorted, (*Change).Len) {
		step(nil, records)
	}
	return err
}

// inSteps cuts changes into parts whose sizes add up to about commitStep. It omits a last part of size 0.
func inSteps(changes []*Change, size func(*Change) int) iter.Seq[[]*Change] {
	return func(yield func([]*Change) bool) {
		start, sum := 0, 0
		for i, c := range changes {
			if sum += size(c); sum >= commitStep || sum > 0 && i == len(changes)-1 {
				if !yield(changes[start : i+1]) {
					return
				}
				start, sum = i+1, 0
			}
		}
	}
}

func bundledFiles(c *Change) int {
	if c.Bundle == nil {
		return 0
	}
	return c.Bundle.count()
}

// rewrite replaces the index with a new file, which starts as its first size bytes, and which fill completes. replaced
// may be true despite an error.
func (x *Index) rewrite(size int64, fill func(*bbolt.DB) error) (replaced bool, err error) {
	var fresh boltFile
	defer func() { // also after a panic
		if x.copyFailed = !replaced; replaced {
			return
		}
		if fresh.file != nil && fresh != x.boltFile {
			_ = fresh.file.Close() // db.Close might block forever
		}
		x.removeCopy()
	}()
	if err := x.startCopy(size); err != nil {
		return false, err
	}
	if err := fresh.open(x.path+copySuffix, false); err != nil {
		return false, err
	}
	fresh.db.NoSync = true
	err = fill(fresh.db)
	fresh.db.NoSync = false
	if err == nil {
		err = fresh.file.Sync()
	}
	if err != nil {
		return false, errors.Join(err, fresh.db.Close())
	}
	return x.replaceWith(fresh)
}

func (x *Index) startCopy(size int64) error {
	f, err := durable.OpenFile(x.path+copySuffix, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.CopyN(f, io.NewSectionReader(x.file, 0, size), size)
	return errors.Join(err, f.Close())
}

// removeCopy removes an unfinished copy, if it can: that only takes space. The caller must have the index locked.
func (x *Index) removeCopy() { _ = durable.Remove(x.path + copySuffix) }

// replaceWith gives a copy the name of the index, and continues with it. Where the system allows, the old file stays
// open until then, so that no other process finds the name unlocked.
func (x *Index) replaceWith(fresh boltFile) (replaced bool, _ error) {
	old := x.use(fresh)
	if !replacesOpenFile {
		_ = old.db.Close()
	}
	err := renameCopy(x.path+copySuffix, x.path)
	if err == nil {
		x.nameUnsynced = true
		return true, errors.Join(x.syncName(), old.db.Close())
	}
	if !replacesOpenFile {
		if failed := old.open(x.path, false); failed != nil { // the next start would not find a commit to the copy
			x.setBroken(failed)
			return false, errors.Join(err, failed)
		}
	}
	return false, errors.Join(err, x.use(old).db.Close())
}

// use makes f the file of the index, and returns the one before. writing must be held.
func (x *Index) use(f boltFile) (before boltFile) {
	x.mu.Lock()
	defer x.mu.Unlock()
	before, x.boltFile = x.boltFile, f
	return before
}

// syncName makes the last rename durable. Until then, a loss of power could bring back the old file.
func (x *Index) syncName() error {
	if !x.nameUnsynced {
		return nil
	}
	err := syncDir(filepath.Dir(x.path))
	x.nameUnsynced = err != nil
	return err
}

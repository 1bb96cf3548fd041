package replica

import (
	"context"
	"errors"
	"time"

	"resonate/internal/engine/state/intent"
	"resonate/internal/engine/state/loop"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file truncates a file that is not downloaded, and fetches only the bytes that remain. So opening a large file
// with O_TRUNC needs no download. lazyfiles.go explains files on demand.

// EmptyElsewhere replaces a file that is not downloaded by an empty one, which counts as a user's edit. It returns
// false if there is no such file, or if a later version is on its way.
func (lz *lazyFiles) EmptyElsewhere(path string) (was bool, err error) {
	return loop.Call(lz.ctx, lz.loop, func() (bool, error) {
		if !lz.lacksOnlyContent(path) {
			return false, nil
		}
		temp := lz.folder.TempName() + folder.Partial
		disk, _, err := lz.folder.WriteWhole(temp, truncated(lz.tree.Get(path), 0), nil)
		if err == nil {
			err = lz.putTruncated(path, temp, disk)
		}
		if err != nil {
			lz.temps.RemoveOrRetry("ondemand.remove", temp)
		}
		return true, err
	})
}

// ShortenElsewhere replaces a file that is not downloaded by its first size bytes. It calls ready after fetching them,
// and before it replaces the file. It does nothing if finishing the whole download costs little more, if the bytes
// cannot be fetched, or if the file changes meanwhile. The caller then has to download and truncate the file.
func (lz *lazyFiles) ShortenElsewhere(ctx context.Context, path string, size int64, ready func() error) error {
	var temp string
	e, err := loop.Call(ctx, lz.loop, func() (*merkle.Entry, error) {
		if !lz.lacksOnlyContent(path) || lz.mountView.readsPrevious(path) || lz.bytesToCome(path)-size < syncproto.MaxInline {
			return nil, nil
		}
		temp = lz.folder.TempName() + folder.Partial
		return lz.tree.Get(path), nil
	})
	if e == nil {
		return err
	}
	// The temporary file is removed, unless it has been renamed into place.
	defer lz.loop.Post(func() { lz.temps.RemoveOrRetry("ondemand.remove", temp) })
	f, err := lz.root.Create("fetch.create", temp, 0o600)
	if err != nil {
		return err
	}
	var disk index.Disk
	if err = lz.partialReader(partialHost{lz}).CopyStart(ctx, path, &e.Attributes, size, f); err == nil {
		disk, err = lz.folder.SetMetadata(f, truncated(e, size))
	}
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil { // so that the loop does not wait for the disk
		lz.log.Debug("cannot fetch only the start of a file", "path", path, "cause", err)
		return context.Cause(ctx) // the download has more sources, and reports its own error
	}
	if err := ready(); err != nil {
		return err
	}
	stopped := lz.loop.Do(lz.ctx, func() {
		if lz.lacksOnlyContent(path) && merkle.SameEntry(lz.tree.Get(path), e) {
			err = lz.putTruncated(path, temp, disk)
		}
	})
	return errors.Join(stopped, err)
}

// bytesToCome returns how much of a file that is not downloaded is still missing.
func (lz *lazyFiles) bytesToCome(path string) int64 {
	e := lz.tree.Get(path)
	if job := (partialHost{lz}).Job(path, e.Content); job.IsLong() {
		there, _ := job.There()
		return e.Size - there
	}
	return e.Size
}

// truncated returns a copy of e with the given size, and the current time as its mtime.
func truncated(e *merkle.Entry, size int64) *merkle.Entry {
	short := *e
	short.Size, short.MTime = size, time.Now().UnixNano()
	return &short
}

// putTruncated moves the shortened file temp to the path of a file that is not downloaded. The record and the intent
// get the size and mtime of the synced version, so the scanner finds an edit of that version. After a kill at any
// point, it finds neither a deletion nor an unrelated new file.
func (lz *lazyFiles) putTruncated(path, temp string, disk index.Disk) error {
	defer lz.closeToOpen.Update()
	if err := lz.vacate(path); err != nil {
		return err
	}
	defer lz.markForScan(path) // after a failure, that resumes the download
	e := lz.tree.Get(path)
	disk = folder.WithAttributes(index.Disk{Kind: merkle.File, Mode: disk.Mode, Inode: disk.Inode, Size: e.Size, MTime: e.MTime}, disk)
	if err := lz.placer.Intend(intent.Put(intent.Change{Path: path, Entry: e}, temp, disk)); err != nil {
		return err
	}
	if err := lz.flusher.Now(temp); err != nil {
		return err
	}
	done := lz.mountView.beginDownload(path)
	err := lz.placer.Direct.Rename("ondemand.empty", temp, path)
	if done(err == nil); err != nil {
		return err
	}
	lz.setDisk(path, disk, nil)
	_ = lz.catalog.WriteAhead() // on failure it is logged with what comes next
	return nil
}

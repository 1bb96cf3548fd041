package replica

import (
	"errors"

	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
)

// This file evicts one file for package cache.

// Used notes that a program opens a file.
func (r *Replica) Used(path string) { r.cache.Used(path) }

// A cacheHost is a replica as package cache needs it.
type cacheHost struct{ r *Replica }

func (h cacheHost) FetchPinned(path string) { h.r.fetchPinned(path) }
func (h cacheHost) Flush() error            { return h.r.flusher.Now() }

func (h cacheHost) Downloading() (bytes int64) {
	for _, p := range h.r.paths.with(demanded) {
		if in := p.first(); in != nil {
			bytes += in.theirs.Size
		}
	}
	return bytes
}

// MayEvict implements cache.Host. A file with attributes that this disk refused stays: only its record has them.
func (h cacheHost) MayEvict(path string, e *merkle.Entry) bool {
	r := h.r
	rec := r.catalog.Record(path)
	return rec != nil && rec.Kind == merkle.File && !rec.Ignored && !rec.Behind && !rec.Suspect && rec.Refused() == "" && r.mayLack(path, e) &&
		!r.at(path).is(unpublished) && len(r.at(path).incoming) == 0 && !r.at(path).is(inDoubt) && !r.reread.Has(path)
}

func (h cacheHost) Evict(path string) error {
	r := h.r
	c := r.mount.cache.Load()
	if c == nil {
		return r.evict(path)
	}
	err := errInUse
	(*c).Evict(path, func() bool {
		err = r.evict(path)
		return err == nil
	})
	return err
}

// isAsSynced reports whether the file that was moved from path to temp has no change that is still unreported.
func (r *Replica) isAsSynced(path, temp string, recorded index.Disk, info beneath.Info) bool {
	a, err := r.folder.AttributesAt(temp)
	e := r.tree.Get(path)
	sameXattrs := merkle.XattrHash(a.Xattrs) == recorded.XattrHash || merkle.SameXattrs(a.Xattrs, e.Xattrs)
	return err == nil && folder.SameDisk(recorded, info) && info.Links == 1 && sameXattrs &&
		(recorded.Owner == "" || a.Owner == recorded.Owner) && !(r.tick.Racy(recorded) && r.placer.HasOtherContent(temp, info.Size, e.Content))
}

// errInUse reports that a program has a file open.
var errInUse = errors.New("a program has it open")

// evict removes a file that a peer has from the disk.
func (r *Replica) evict(path string) error {
	if r.root.InUse(path) {
		return errInUse
	}
	rec := r.catalog.Record(path)
	before := *rec
	back := func() {
		*rec = before
		r.markChanged(path)
		r.scanPath(path, false)
	}
	r.marks.UndoAt(path)
	r.dropDisk(path)
	rec.SetBefore(before.Before())
	temp := r.folder.TempName()
	if err := r.inWritable(path, func() error { return r.root.Move("evict.move", path, temp) }); err != nil {
		back()
		return err
	}
	info, err := r.root.Lstat(temp)
	// a program has just written to it or opened it
	if err != nil || !r.isAsSynced(path, temp, before.Disk(), info) || r.root.InUse(temp) {
		if err := r.inWritable(path, func() error { return r.root.Move("evict.back", temp, path) }); err != nil {
			r.temps.ArchiveOrRetry(temp, path)
			return err
		}
		back()
		return errInUse
	}
	r.temps.RemoveOrRetry("evict.remove", temp)
	if dir, _ := merkle.SplitPath(path); r.catalog.Record(dir) != nil && r.catalog.Record(dir).DirMTime() != 0 && r.mount.cache.Load() == nil {
		r.paths.mark(dir, mtimeDue)
	}
	return nil
}

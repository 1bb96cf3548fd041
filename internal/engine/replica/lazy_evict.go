package replica

import (
	"errors"
	"slices"
	"time"

	"resonate/internal/engine/disk/metadata"
	"resonate/internal/engine/disk/placer"
	"resonate/internal/engine/safety/reread"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
)

// This file evicts a file: it removes the local copy, and leaves the entry in the tree. Package cache chooses the
// files, and makes sure that a peer stores them. lazyfiles.go explains files on demand.

// A cacheHost implements cache.Host.
type cacheHost struct{ lz *lazyFiles }

func (h cacheHost) FetchPinned(path string) { h.lz.fetchPinned(path) }
func (h cacheHost) TempName() string        { return h.lz.folder.TempName() }
func (h cacheHost) Flush() error            { return h.lz.flusher.Now() }

// Downloading returns the total sizes of the files that are being downloaded on demand: those that somebody waits for,
// and those that are only read ahead.
func (h cacheHost) Downloading() (needed, ahead int64) {
	for _, p := range h.lz.paths.with(demanded) {
		switch in := p.first(); {
		case in == nil:
		case p.demand.isOnlyReadAhead():
			ahead += in.theirs.Size
		default:
			needed += in.theirs.Size
		}
	}
	return needed, ahead
}

// MayEvict reports whether the file at path is a plain copy of its synced version e, with no work pending. A file with
// attributes that this disk has refused is not evicted, because only its record has them.
func (h cacheHost) MayEvict(path string, e *merkle.Entry) bool {
	lz := h.lz
	rec := lz.catalog.Record(path)
	return rec != nil && rec.Kind == merkle.File && !rec.Ignored && !rec.Behind && !rec.Suspect && len(metadata.Refused(rec.Disk())) == 0 && lz.mayLack(path, e) &&
		!lz.at(path).is(unpublished) && len(lz.at(path).incoming) == 0 && !lz.reread.Has(path, reread.Boot|reread.FailedSync)
}

func (h cacheHost) Evict(path, temp string) error {
	lz := h.lz
	m := lz.mountView.mount()
	if m == nil {
		return lz.evict(path, temp)
	}
	err := errInUse
	m.Evict(path, func() bool {
		err = lz.evict(path, temp)
		return err == nil
	})
	return err
}

// isAsSynced reports whether the file that was moved from path to temp still has the synced content and attributes, and
// no other name.
func (lz *lazyFiles) isAsSynced(path, temp string, recorded index.Disk) bool {
	info, err := lz.root.Lstat(temp)
	if err != nil || !folder.SameDisk(lz.folder.AfterMove(recorded, info), info) || info.Links != 1 {
		return false
	}
	a, err := lz.folder.AttributesAt(temp)
	e := lz.tree.Get(path)
	sameXattrs := merkle.XattrHash(a.Xattrs) == recorded.XattrHash || merkle.SameXattrs(a.Xattrs, e.Xattrs)
	sameOwner := recorded.Owner == "" || a.Owner == recorded.Owner
	rewritten := lz.placer.MayHideChange(recorded, info) && lz.placer.HasOtherContent(temp, info.Size, e.Content)
	return err == nil && sameXattrs && sameOwner && !rewritten
}

// errInUse reports that a program has a file open.
var errInUse = errors.New("a program has it open")

// evict removes the local copy of path. The caller has logged an intent that names temp.
func (lz *lazyFiles) evict(path, temp string) error {
	if lz.root.InUse(path) || lz.applier.inOpenDatabase(path) || lz.isPassedOn(path) {
		return errInUse
	}
	rec := lz.catalog.Record(path)
	before := *rec
	lz.readOnly.UndoAt(path)
	lz.dropDisk(path)
	rec.SetBefore(before.Before())
	// A program may open or write the file between a check and its removal. So the file is first renamed to temp, where
	// no program finds it, and is checked there. If it has changed or is open, it goes back.
	res, err := lz.placer.MoveAway(placer.AwayLabels{Away: "evict.move", Back: "evict.back"}, path, temp, func() error {
		if !lz.isAsSynced(path, temp, before.Disk()) || lz.root.InUse(temp) { // a program has just written to it or opened it
			return errInUse
		}
		return nil
	})
	if err != nil {
		if res.Beside == "" { // the file is back at its path; otherwise the path stays evicted
			*rec = before
			lz.markChanged(path)
		}
		res.Rescan = true
		return lz.applier.putFailed(path, res, err)
	}
	lz.temps.RemoveOrRetry("evict.remove", temp)
	if !lz.mountView.isMounted() {
		lz.applier.restoreDirMTime(dirOf(path))
	}
	return nil
}

// passOnTime is the least time that a file stays after it was downloaded for a lazy peer. Such a peer acknowledges a
// version before it has fetched the content, so its acknowledgement proves nothing.
const passOnTime = 5 * time.Second

// isPassedOn reports whether a file was downloaded for a peer that may not have fetched it yet.
func (lz *lazyFiles) isPassedOn(path string) bool {
	recent := time.Since(time.Unix(0, lz.catalog.LastDisk(path).CTime)) < passOnTime
	return slices.ContainsFunc(lz.at(path).seekers, func(p *peer) bool {
		return lz.lazy[p.ID] && recent || lz.sessions.HasUnsentAt(p, folder.Below(path))
	})
}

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

// This file evicts one file for package cache.

// A cacheHost is lazyFiles as package cache needs it.
type cacheHost struct{ lz *lazyFiles }

func (h cacheHost) FetchPinned(path string) { h.lz.fetchPinned(path) }
func (h cacheHost) TempName() string        { return h.lz.folder.TempName() }
func (h cacheHost) Flush() error            { return h.lz.flusher.Now() }

func (h cacheHost) Downloading() (needed, ahead int64) {
	for _, p := range h.lz.paths.with(demanded) {
		switch in := p.first(); {
		case in == nil:
		case p.demand.isGuess():
			ahead += in.theirs.Size
		default:
			needed += in.theirs.Size
		}
	}
	return needed, ahead
}

// MayEvict implements cache.Host. A file with attributes that this disk refused stays: only its record has them.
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

// isAsSynced reports whether the file that was moved from path to temp has no change that is still unreported.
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

// evict removes a file that a peer has from the disk, by way of temp, which its intent names.
func (lz *lazyFiles) evict(path, temp string) error {
	if lz.root.InUse(path) || lz.applier.inOpenDatabase(path) || lz.isPassedOn(path) {
		return errInUse
	}
	rec := lz.catalog.Record(path)
	before := *rec
	lz.readOnly.UndoAt(path)
	lz.dropDisk(path)
	rec.SetBefore(before.Before())
	res, err := lz.placer.MoveAway(placer.AwayLabels{Away: "evict.move", Back: "evict.back"}, path, temp, func() error {
		if !lz.isAsSynced(path, temp, before.Disk()) || lz.root.InUse(temp) { // a program has just written to it or opened it
			return errInUse
		}
		return nil
	})
	if err != nil {
		if res.Beside == "" { // else it stays evicted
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

// passOnTime is how long a file that was downloaded for a peer stays at least. A lazy peer acknowledges it at once.
const passOnTime = 5 * time.Second

// isPassedOn reports whether a file was downloaded for a peer that may not have fetched it yet.
func (lz *lazyFiles) isPassedOn(path string) bool {
	recent := time.Since(time.Unix(0, lz.catalog.LastDisk(path).CTime)) < passOnTime
	return slices.ContainsFunc(lz.at(path).seekers, func(p *peer) bool {
		return lz.lazy[p.ID] && recent || lz.sessions.HasUnsentAt(p, folder.Below(path))
	})
}

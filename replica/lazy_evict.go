package replica

import (
	"errors"
	"slices"
	"time"

	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/replica/internal/core/disk/placer"
	"resonate/replica/internal/core/safety/reread"
)

// This file evicts one file for package cache.

// A cacheHost is a replica as package cache needs it.
type cacheHost struct{ r *Replica }

func (h cacheHost) FetchPinned(path string) { h.r.fetchPinned(path) }
func (h cacheHost) TempName() string        { return h.r.folder.TempName() }
func (h cacheHost) Flush() error            { return h.r.flusher.Now() }

func (h cacheHost) Downloading() (needed, ahead int64) {
	for _, p := range h.r.paths.with(demanded) {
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
	r := h.r
	rec := r.catalog.Record(path)
	return rec != nil && rec.Kind == merkle.File && !rec.Ignored && !rec.Behind && !rec.Suspect && rec.Refused() == "" && r.mayLack(path, e) &&
		!r.at(path).is(unpublished) && len(r.at(path).incoming) == 0 && !r.reread.Has(path, reread.Boot|reread.FailedSync)
}

func (h cacheHost) Evict(path, temp string) error {
	r := h.r
	c := r.mountCache.Load()
	if c == nil {
		return r.evict(path, temp)
	}
	err := errInUse
	(*c).Evict(path, func() bool {
		err = r.evict(path, temp)
		return err == nil
	})
	return err
}

// isAsSynced reports whether the file that was moved from path to temp has no change that is still unreported.
func (r *Replica) isAsSynced(path, temp string, recorded index.Disk) bool {
	info, err := r.root.Lstat(temp)
	if err != nil || !folder.SameDisk(r.folder.AfterMove(recorded, info), info) || info.Links != 1 {
		return false
	}
	a, err := r.folder.AttributesAt(temp)
	e := r.tree.Get(path)
	sameXattrs := merkle.XattrHash(a.Xattrs) == recorded.XattrHash || merkle.SameXattrs(a.Xattrs, e.Xattrs)
	sameOwner := recorded.Owner == "" || a.Owner == recorded.Owner
	rewritten := r.placer.MayHideChange(recorded, info) && r.placer.HasOtherContent(temp, info.Size, e.Content)
	return err == nil && sameXattrs && sameOwner && !rewritten
}

// errInUse reports that a program has a file open.
var errInUse = errors.New("a program has it open")

// evict removes a file that a peer has from the disk, by way of temp, which its intent names.
func (r *Replica) evict(path, temp string) error {
	if r.root.InUse(path) || r.inOpenDatabase(path) || r.isPassedOn(path) {
		return errInUse
	}
	rec := r.catalog.Record(path)
	before := *rec
	r.marks.UndoAt(path)
	r.dropDisk(path)
	rec.SetBefore(before.Before())
	res, err := r.placer.MoveAway(placer.AwayLabels{Away: "evict.move", Back: "evict.back"}, path, temp, func() error {
		if !r.isAsSynced(path, temp, before.Disk()) || r.root.InUse(temp) { // a program has just written to it or opened it
			return errInUse
		}
		return nil
	})
	if err != nil {
		if res.Beside == "" { // else it stays evicted
			*rec = before
			r.markChanged(path)
		}
		res.Rescan = true
		return r.putFailed(path, res, err)
	}
	r.temps.RemoveOrRetry("evict.remove", temp)
	if r.mountCache.Load() == nil {
		r.restoreDirMTime(dirOf(path))
	}
	return nil
}

// passOnTime is how long a file that was downloaded for a peer stays at least. A lazy peer acknowledges it at once.
const passOnTime = 5 * time.Second

// isPassedOn reports whether a file was downloaded for a peer that may not have fetched it yet.
func (r *Replica) isPassedOn(path string) bool {
	recent := time.Since(time.Unix(0, r.catalog.LastDisk(path).CTime)) < passOnTime
	return slices.ContainsFunc(r.at(path).seekers, func(p *peer) bool {
		return r.lazy[p.ID] && recent || r.sessions.OwesAt(p, folder.Below(path))
	})
}

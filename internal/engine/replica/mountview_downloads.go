package replica

import (
	"time"

	"resonate/internal/engine/disk/inuse"
	"resonate/merkle"
)

// This file tells the mount of the files that are not downloaded, and asks it which files are open.

// A Cache is a mount that hides downloads and evictions from programs: see fusefs.Cache. The loop calls it.
type Cache interface {
	Download(path string) (done func(placed bool))
	Evict(path string, evict func() bool) bool
	RemoteMoved(from, to string, mode uint32, size, mtime int64)
}

// isHiddenDownload reports whether in fetches the synced version of a file, and a mount hides that.
func (mv *mountView) isHiddenDownload(in *incoming) bool {
	return mv.o.Lazy && mv.mountCache.Load() != nil && in.own && in.theirs.Kind == merkle.File
}

// beginDownload notifies the mount that a file which is not downloaded is about to be put on the disk.
func (mv *mountView) beginDownload(path string) (done func(placed bool)) {
	if c := mv.mountCache.Load(); c != nil && mv.o.Lazy && mv.catalog.LastDisk(path).Kind == 0 && mv.at(path).held == nil {
		return (*c).Download(path)
	}
	return func(bool) {}
}

// showMovedNotDownloaded notifies the mount if a renamed file is not downloaded. The tree already has the new name.
func (mv *mountView) showMovedNotDownloaded(from, to string) {
	if mv.mountCache.Load() != nil && to != "" && mv.catalog.LastDisk(from).Kind == 0 && (mv.isNotDownloaded(to) || mv.lacksFile(to)) {
		mv.notifyMountOfMove(from, to, mv.tree.Get(to))
	}
}

// notifyMountOfMove notifies the mount that the file e, which is not downloaded, has been renamed.
func (mv *mountView) notifyMountOfMove(from, to string, e *merkle.Entry) {
	if c := mv.mountCache.Load(); c != nil {
		(*c).RemoteMoved(from, to, e.Mode&mv.folder.AppliedMode(), e.Size, e.MTime)
	}
}

// followedName returns the name that the change of a path to e waits for, or "". A peer has renamed a file that is open
// here, and the new name is not downloaded. The open file can only follow to a file on the disk.
func (mv *mountView) followedName(in *incoming, e *merkle.Entry) string {
	if !mv.o.Lazy || e == nil || e.Live() || time.Since(in.came) > maxArrival {
		return ""
	}
	if to := mv.arrivedAs(in.path, e); to != "" && mv.isNotDownloaded(to) && mv.root.InUse(in.path) {
		return to
	}
	return ""
}

func (mv *mountView) probe() inuse.Probe {
	mount, _ := editorAs[inuse.Mount](mv)
	return inuse.Probe{Root: mv.root, Mount: mount}
}

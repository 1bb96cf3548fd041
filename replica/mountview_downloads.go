package replica

import (
	"time"

	"resonate/merkle"
	"resonate/replica/internal/core/disk/inuse"
)

// A Cache is a mount that hides downloads and evictions from programs: see fusefs.Cache. The loop calls it.
type Cache interface {
	Download(path string) (done func(placed bool))
	Evict(path string, evict func() bool) bool
	MovedFar(from, to string, mode uint32, size, mtime int64)
}

// isHiddenDownload reports whether in fetches the synced version of a file, and a mount hides that.
func (r *Replica) isHiddenDownload(in *incoming) bool {
	return r.o.Lazy && r.mountCache.Load() != nil && in.own && in.theirs.Kind == merkle.File
}

// beginDownload notifies the mount that a file which is not downloaded is about to be put on the disk.
func (r *Replica) beginDownload(path string) (done func(placed bool)) {
	if c := r.mountCache.Load(); c != nil && r.o.Lazy && r.catalog.LastDisk(path).Kind == 0 && r.at(path).held == nil {
		return (*c).Download(path)
	}
	return func(bool) {}
}

// showMovedNotDownloaded notifies the mount if a renamed file is not downloaded. The tree already has the new name.
func (r *Replica) showMovedNotDownloaded(from, to string) {
	if r.mountCache.Load() != nil && to != "" && r.catalog.LastDisk(from).Kind == 0 && (r.isNotDownloaded(to) || r.lacksFile(to)) {
		r.notifyMountOfMove(from, to, r.tree.Get(to))
	}
}

// notifyMountOfMove notifies the mount that the file e, which is not downloaded, has been renamed.
func (r *Replica) notifyMountOfMove(from, to string, e *merkle.Entry) {
	if c := r.mountCache.Load(); c != nil {
		(*c).MovedFar(from, to, e.Mode&r.folder.AppliedMode(), e.Size, e.MTime)
	}
}

// followedName returns the name that the change of a path to e waits for, or "". A peer has renamed a file that is open
// here, and the new name is not downloaded. The open file can only follow to a file on the disk.
func (r *Replica) followedName(in *incoming, e *merkle.Entry) string {
	if !r.o.Lazy || e == nil || e.Live() || time.Since(in.came) > maxArrival {
		return ""
	}
	if to := r.arrivedAs(in.path, e); to != "" && r.isNotDownloaded(to) && r.root.InUse(in.path) {
		return to
	}
	return ""
}

func (r *Replica) probe() inuse.Probe {
	mount, _ := editorAs[inuse.Mount](r)
	return inuse.Probe{Root: r.root, Mount: mount}
}

package replica

import (
	"time"

	"resonate/internal/engine/disk/inuse"
	"resonate/merkle"
)

// This file tells the mount of the files that are not downloaded, and asks it which files are open.

// isHiddenDownload reports whether in fetches the synced version of a file, and a mount hides that.
func (mv *mountView) isHiddenDownload(in *incoming) bool {
	return mv.o.Lazy && mv.isMounted() && in.own && in.theirs.Kind == merkle.File
}

// beginDownload notifies the mount that a file which is not downloaded is about to be put on the disk.
func (mv *mountView) beginDownload(path string) (done func(placed bool)) {
	if m := mv.mount(); m != nil && mv.o.Lazy && mv.catalog.LastDisk(path).Kind == 0 && mv.at(path).held == nil {
		return m.Download(path)
	}
	return func(bool) {}
}

// showMovedNotDownloaded notifies the mount if a renamed file is not downloaded. The tree already has the new name.
func (mv *mountView) showMovedNotDownloaded(from, to string) {
	if mv.isMounted() && to != "" && mv.catalog.LastDisk(from).Kind == 0 && (mv.isNotDownloaded(to) || mv.lacksFile(to)) {
		mv.notifyMountOfMove(from, to, mv.tree.Get(to))
	}
}

// notifyMountOfMove notifies the mount that the file e, which is not downloaded, has been renamed.
func (mv *mountView) notifyMountOfMove(from, to string, e *merkle.Entry) {
	if m := mv.mount(); m != nil {
		m.RemoteMoved(from, to, mv.folder.ModeFor(&e.Attributes), e.Size, e.MTime)
	}
}

// followedName returns the name that the change of a path to e waits for, or "". A peer has renamed a file that is open
// here, and the new name is not downloaded. The open file can only follow to a file on the disk.
func (mv *mountView) followedName(in *incoming, e *merkle.Entry) string {
	if !mv.o.Lazy || e == nil || e.Live() || time.Since(in.receivedAt) > maxArrival {
		return ""
	}
	if to := mv.arrivedAs(in.path, e); to != "" && mv.isNotDownloaded(to) && mv.root.InUse(in.path) {
		return to
	}
	return ""
}

func (mv *mountView) probe() inuse.Probe {
	return inuse.Probe{Root: mv.root, Mount: mv.mount()}
}

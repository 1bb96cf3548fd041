package replica

import (
	"time"

	"resonate/internal/engine/disk/inuse"
	"resonate/merkle"
)

// This file notifies the mount when a file that is not downloaded arrives or is renamed, and asks the mount which files
// are open. mountview.go describes the part.

// isHiddenDownload reports whether in downloads a file that the mount of a lazy node already shows. To programs in the
// mount, that is no change.
func (mv *mountView) isHiddenDownload(in *incoming) bool {
	return mv.o.Lazy && mv.isMounted() && in.own && in.theirs.Kind == merkle.File
}

// beginDownload notifies the mount that a file which was not downloaded is about to be put on the disk. The caller must
// call done afterwards, and say whether it succeeded.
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

// followedName returns the path whose download the deletion e has to wait for, or "". That is the case if e is the old
// half of a peer's rename, a program here has the file open, and the new name is not downloaded. The mount can only
// redirect an open file to a file on the disk.
func (mv *mountView) followedName(in *incoming, e *merkle.Entry) string {
	if !mv.o.Lazy || e == nil || e.Live() || time.Since(in.receivedAt) > maxArrival {
		return ""
	}
	if to := mv.arrivedAs(in.path, e); to != "" && mv.isNotDownloaded(to) && mv.root.InUse(in.path) {
		return to
	}
	return ""
}

// probe returns a Probe that finds open files, both in the plain folder and in the mount.
func (mv *mountView) probe() inuse.Probe {
	return inuse.Probe{Root: mv.root, Mount: mv.mount()}
}

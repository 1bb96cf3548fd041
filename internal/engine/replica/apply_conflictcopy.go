package replica

import (
	"resonate/internal/engine/state/intent"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// setAside makes a conflict copy of what a user has put at a path. The copy is published like any new file.
//
// After a crash, the empty path counts neither as a deletion nor as a rename. If restore is not nil, the user's change
// is being undone, and that synced version is put back. Otherwise the path is one that this disk does not have.
func (ap *applier) setAside(path string, restore *merkle.Entry) (copyPath string, err error) {
	ap.readOnly.UndoAt(path)
	info, err := ap.root.Lstat(path)
	if err != nil {
		return "", err
	}
	copyPath = reconcile.OwnCopyPath(path, ap.self, ap.catalog.Stamps.Spend())
	if err := ap.intendNow(intent.SetAside(path, copyPath, restore, folder.DiskOf(info))); err != nil {
		return "", err
	}
	if err := ap.placer.Rename("aside.move", path, copyPath); err != nil {
		return "", err
	}
	ap.markForScan(copyPath)
	return copyPath, nil
}

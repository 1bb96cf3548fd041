package replica

import (
	"resonate/internal/engine/state/intent"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file turns an unpublished local file into a conflict copy. apply.go makes the conflict copies of synced
// versions.

// setAside renames the user's file or directory at path to a conflict copy, which the scanner then finds as a new file.
//
// It logs an intent first, so that after a crash the empty path counts neither as a deletion nor as a rename. restore
// is the synced version that belongs at path afterwards, or nil if none is to be put back.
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

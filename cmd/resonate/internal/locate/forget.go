package locate

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"resonate/folder"
)

// Folders returns the user's synced folders that exist now.
func Folders(stateHome string) []string {
	return slices.DeleteFunc(folder.Folders(stateHome), func(top string) bool { return !HasMarker(top) })
}

// WasSynced reports whether the user has the state of a folder at the absolute path dir.
func WasSynced(dir, stateHome string) bool {
	return slices.ContainsFunc(folder.Folders(stateHome), func(top string) bool { return RealPath(top) == RealPath(dir) })
}

// Remember notes whether dir exists and is a synced folder. The returned function restores that: it removes a node that
// was created in the meantime and never met a peer, and then dir if it is new and empty. It never touches a node that
// existed before.
func Remember(dir, stateHome string) (undo func() error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return func() error { return nil }
	}
	_, err = os.Lstat(dir)
	missing := errors.Is(err, fs.ErrNotExist)
	synced := HasMarker(dir) || WasSynced(dir, stateHome)
	return func() error {
		if text, err := os.ReadFile(filepath.Join(dir, folder.MarkerPath)); err == nil && !synced {
			if m, err := folder.ParseMarker(string(text)); err != nil || m.Folder.Shared {
				return err
			}
			if _, err := folder.ForgetFolder(dir, stateHome); err != nil {
				return err
			}
		}
		if missing {
			_ = os.Remove(dir) // fails unless it is empty
		}
		return nil
	}
}

// Forget is folder.ForgetFolder for the folder that Folder(dir) finds. It also forgets a synced folder that was
// deleted, as long as its parent directory exists.
func Forget(dir, stateHome string) (folder.Forgotten, error) {
	top, err := Folder(dir)
	if errors.Is(err, ErrMissing) && WasSynced(top, stateHome) && os.Mkdir(top, 0o700) == nil {
		defer os.Remove(top) // ForgetFolder needs a directory to lock
		err = nil
	}
	if err != nil {
		return folder.Forgotten{}, err
	}
	return folder.ForgetFolder(top, stateHome)
}

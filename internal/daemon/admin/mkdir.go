package admin

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"resonate/internal/folder"
	"resonate/internal/folder/topdir"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
)

// MakeFolder is topdir.Make that also creates the missing parents. It creates none that may be missing only because a
// disk is.
func MakeFolder(dir, stateHome string) (made *topdir.New, err error) {
	what := "create folder " + display.Name(dir)
	abs, err := filepath.Abs(dir)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", what, err)
	}
	if missing := locate.Missing(abs); len(missing) > 1 {
		if err := checkParents(abs, missing[len(missing)-1], stateHome); err != nil {
			return nil, failure.New(what, err, "mount the disk, or create "+display.Name(filepath.Dir(abs))+" yourself")
		}
		err = os.MkdirAll(filepath.Dir(abs), 0o755)
	}
	if err == nil {
		made, err = topdir.Make(abs)
	}
	if err != nil {
		return nil, failure.New(what, errors.Unwrap(err), "choose a path in a directory that you may write to")
	}
	return made, nil
}

// checkParents refuses to create the directories from highest down to dir where a disk or a synced folder should be.
func checkParents(dir, highest, stateHome string) error {
	if locate.LacksDisk(dir) {
		return errors.New("its parent directory is missing, and no disk is mounted there")
	}
	for _, top := range folder.Folders(stateHome) {
		_, restores := locate.Below(highest, top)
		_, inside := locate.Below(top, dir)
		if restores || inside && !locate.HasMarker(top) {
			return fmt.Errorf("its parent directory is missing, and so is the synced folder %s", display.Name(top))
		}
	}
	return nil
}

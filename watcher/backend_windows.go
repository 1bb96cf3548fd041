package watcher

import (
	"io/fs"
	"os"

	"resonate/watcher/internal/dirchanges"
)

// Mechanism names the kernel's interface for change events.
const Mechanism = "ReadDirectoryChangesW"

// SeesSaves says whether batches list the files that writers have closed, and both names of each rename.
const SeesSaves = false

// A backend watches single directories.
type backend = dirchanges.Watcher

func openLibrary(root, sentinel string) (*backend, error) {
	l, err := dirchanges.New(root, sentinel)
	if err != nil {
		return nil, errNoEvents{err}
	}
	return l, nil
}

func polledBy(*backend) polledFiles { return polledFiles{} }

// raiseFileLimit returns no command, since Windows has no such limit.
func raiseFileLimit(int) string { return "" }

// isLeaf always returns false: on this system only a listing shows whether there are subdirectories.
func isLeaf(*os.File, fs.FileInfo) bool { return false }

package watcher

import (
	"io/fs"
	"os"

	"resonate/watcher/internal/dirchanges"
)

// Mechanism names the kernel's interface for change events.
const Mechanism = "ReadDirectoryChangesW"

// A library watches single directories.
type library = dirchanges.Watcher

func openLibrary(root, sentinel string) (*library, error) {
	l, err := dirchanges.New(root, sentinel)
	if err != nil {
		return nil, errNoEvents{err}
	}
	return l, nil
}

func polledBy(*library) polledFiles { return polledFiles{} }

// raiseFileLimit returns no command, since Windows has no such limit.
func raiseFileLimit(int) string { return "" }

// isLeaf always returns false: on this system only a listing shows whether there are subdirectories.
func isLeaf(*os.File, fs.FileInfo) bool { return false }

package folder

import (
	"os"
	"path/filepath"
	"slices"
)

// maxNeighbours is how many entries of a directory MovedTo examines.
const maxNeighbours = 2000

// MovedTo looks for the folder that was synced at the path old, and returns its new path, or "". It finds a folder that
// was renamed or moved into a directory next to it, and one whose parent or mount point has another name now. A copy
// does not count.
func MovedTo(old, stateHome string) string {
	dir, rest := filepath.Dir(old), ""
	for gone := filepath.Base(old); gone != string(filepath.Separator) && gone != "."; {
		names := someNames(dir)
		for _, name := range names {
			for _, path := range []string{filepath.Join(dir, name, rest), filepath.Join(dir, name, gone, rest)} {
				if RenamedFrom(path, stateHome) == old {
					return path
				}
			}
		}
		if len(names) > 0 { // else it is gone too, or is a mount point without its disk
			break
		}
		dir, gone, rest = filepath.Dir(dir), filepath.Base(dir), filepath.Join(gone, rest)
	}
	return ""
}

// someNames returns at most maxNeighbours names in a directory, and none if it cannot be read.
func someNames(dir string) []string {
	f, err := os.Open(dir)
	if err != nil {
		return nil
	}
	defer f.Close()
	names, _ := f.Readdirnames(maxNeighbours) // those before an error will do
	slices.Sort(names)
	return names
}

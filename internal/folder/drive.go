package folder

import (
	"slices"
	"strings"

	"resonate/internal/folder/ignore"
)

// driveDirs are the directories that Windows and macOS keep at the top of a drive. Some are unreadable, and others hold
// deleted files. They are ignored at the top of every folder, so that all machines leave out the same paths.
//
// lost+found is not among them: the history has files of that name, which a user may restore.
var driveDirs = []string{
	"$RECYCLE.BIN", "System Volume Information",
	".DocumentRevisions-V100", ".fseventsd", ".Spotlight-V100", ".TemporaryItems", ".Trashes",
}

// driveRule ignores driveDirs.
var driveRule = ignore.Rule{Source: "built in", Pattern: "a drive's system directories"}

// isDriveDir reports whether a path is one of driveDirs. Windows also writes "$Recycle.Bin".
func isDriveDir(path string) bool {
	return slices.ContainsFunc(driveDirs, func(name string) bool {
		return len(name) == len(path) && strings.EqualFold(name, path)
	})
}

// InDriveDir reports whether a path is at or below a system directory of a drive, such as the Recycle Bin.
func InDriveDir(path string) bool {
	top, _, _ := strings.Cut(path, "/")
	return isDriveDir(top)
}

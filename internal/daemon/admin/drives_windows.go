package admin

import (
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/windows"
)

// drives returns the root directories that have a letter.
func drives() (roots []string) {
	letters, _ := windows.GetLogicalDrives() // a path can still be typed
	for i := range 26 {
		if letters&(1<<i) != 0 {
			roots = append(roots, string(rune('A'+i))+`:\`)
		}
	}
	return roots
}

func isHidden(e fs.DirEntry) bool {
	info, err := e.Info() // from the listing
	return err != nil || e.Name()[0] == '.' || info.Sys().(*syscall.Win32FileAttributeData).FileAttributes&syscall.FILE_ATTRIBUTE_HIDDEN != 0
}

// tidyPath removes the quotes that Explorer's "Copy as path" adds, and takes "D:" for the root of that drive.
func tidyPath(path string) string {
	path = strings.Trim(path, `"`)
	if drive := filepath.VolumeName(path); drive != "" {
		return drive + `\` + path[len(drive):]
	}
	return path
}

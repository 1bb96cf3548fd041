package locate

import (
	"os"
	"path/filepath"

	"golang.org/x/sys/windows"
)

// systemRoot returns the top of the drive that the system runs from.
func systemRoot() string { return mountPoint(os.Getenv("SystemRoot")) }

// mountPoint returns the top directory of the volume that has an absolute path without links, or would have it.
func mountPoint(path string) string {
	top := make([]uint16, len(path)+2) // with a further separator, and the zero
	if name, err := windows.UTF16PtrFromString(path); err == nil && windows.GetVolumePathName(name, &top[0], uint32(len(top))) == nil {
		return filepath.Clean(windows.UTF16ToString(top))
	}
	return filepath.VolumeName(path) + `\`
}

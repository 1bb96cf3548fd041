package watcher

import "golang.org/x/sys/windows"

// remoteKind returns the type of network file system that dir is on, or "" if it is local.
func remoteKind(dir string) string {
	name, err := windows.UTF16FromString(dir)
	if err != nil {
		return ""
	}
	volume := make([]uint16, len(name)+windows.MAX_PATH)
	if windows.GetVolumePathName(&name[0], &volume[0], uint32(len(volume))) != nil || windows.GetDriveType(&volume[0]) != windows.DRIVE_REMOTE {
		return ""
	}
	return "a network drive"
}

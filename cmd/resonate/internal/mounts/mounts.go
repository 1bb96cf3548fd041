// Package mounts tells whether a path is on a mounted disk, or only in the directory where one is expected.
package mounts

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"resonate/cmd/resonate/internal/locate"
)

// usualPlaces are the directories in which removable disks are mounted.
var usualPlaces = []string{"/media", "/mnt", "/run/media", "/Volumes"}

// LacksDisk reports whether a disk is expected at or above an absolute path, and none is mounted. A disk is expected
// where /etc/fstab lists one, and in the usual places of removable disks.
func LacksDisk(path string) bool {
	fstab, _ := os.ReadFile("/etc/fstab") // not every system has one
	path = locate.RealPath(path)
	return lacksDrive(path) || lacksDisk(path, mountPoint(path), slices.Concat(usualPlaces, listed(string(fstab))))
}

// lacksDrive reports whether a path begins with a drive letter or a share that is not there.
func lacksDrive(path string) bool {
	_, err := os.Stat(filepath.VolumeName(path) + string(filepath.Separator))
	return err != nil
}

func lacksDisk(path, mounted string, places []string) bool {
	return slices.ContainsFunc(places, func(place string) bool {
		place = locate.RealPath(place)
		_, expected := locate.Below(place, path)
		_, present := locate.Below(place, mounted)
		return expected && !present
	})
}

// listed returns the mount points in the text of an fstab. It skips bind mounts, which need not have another device.
func listed(fstab string) (points []string) {
	for line := range strings.Lines(fstab) {
		if f := strings.Fields(line); len(f) >= 4 && f[0][0] != '#' && filepath.IsAbs(f[1]) && !strings.Contains(f[3], "bind") {
			points = append(points, strings.ReplaceAll(f[1], `\040`, " "))
		}
	}
	return points
}

// IsMountPoint reports whether a file system is mounted at the absolute path dir.
func IsMountPoint(dir string) bool {
	dir = locate.RealPath(dir)
	return mountPoint(dir) == dir
}

// Apart reports whether path is on a file system that has neither other nor the root directory.
func Apart(path, other string) bool {
	at := mountPoint(locate.RealPath(path))
	return at != systemRoot() && at != mountPoint(locate.RealPath(other))
}

// IsEmpty reports whether a directory has no entries, or cannot be read.
func IsEmpty(dir string) bool {
	f, err := os.Open(dir)
	if err != nil {
		return true
	}
	defer f.Close()
	names, _ := f.Readdirnames(1)
	return len(names) == 0
}

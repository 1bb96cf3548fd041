package locate

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// This file tells whether a path is on a mounted disk, or only in the directory where one is expected.

var (
	// mediaPlaces are the directories in which systems make a mount point for each removable disk.
	mediaPlaces = []string{"/media", "/run/media", "/Volumes"}
	// usualPlaces are the directories in which removable disks are mounted.
	usualPlaces = append([]string{"/mnt"}, mediaPlaces...)
)

// CheckDisk fails for a directory that is missing or empty, and is where a disk should be mounted.
func CheckDisk(dir string) error {
	if IsEmpty(dir) && (LacksDisk(dir) || isVacantMountPoint(filepath.Dir(RealPath(dir)))) {
		return errors.New("no disk is mounted there: mount it; to use this directory without a disk, put a file into it")
	}
	return nil
}

// isVacantMountPoint reports whether dir is an empty directory in one of mediaPlaces that is itself a file system, such
// as a tmpfs. LacksDisk takes that for the disk.
func isVacantMountPoint(dir string) bool {
	top := mountPoint(dir)
	return top != dir && slices.Contains(mediaPlaces, top) && IsEmpty(dir)
}

// LacksDisk reports whether a disk is expected at or above an absolute path, and none is mounted. A disk is expected
// where /etc/fstab lists one, and in the usual places of removable disks.
func LacksDisk(path string) bool {
	fstab, _ := os.ReadFile("/etc/fstab") // not every system has one
	path = RealPath(path)
	return lacksDrive(path) || lacksDisk(path, mountPoint(path), slices.Concat(usualPlaces, listed(string(fstab))))
}

// lacksDrive reports whether a path begins with a drive letter or a share that is not there.
func lacksDrive(path string) bool {
	_, err := os.Stat(filepath.VolumeName(path) + string(filepath.Separator))
	return err != nil
}

func lacksDisk(path, mounted string, places []string) bool {
	return slices.ContainsFunc(places, func(place string) bool {
		place = RealPath(place)
		_, expected := Below(place, path)
		_, present := Below(place, mounted)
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
	dir = RealPath(dir)
	return mountPoint(dir) == dir
}

// Apart reports whether path is on a file system that has neither other nor the root directory.
func Apart(path, other string) bool {
	at := mountPoint(RealPath(path))
	return at != systemRoot() && at != mountPoint(RealPath(other))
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

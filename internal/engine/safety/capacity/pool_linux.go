package capacity

import (
	"fmt"
	"strings"
	"syscall"

	"resonate/pkg/fs/safefs"
)

// partsOf returns the directories that mergerfs joins at a path, each with its creation time, or nil.
func partsOf(path string) (parts []string) {
	var st syscall.Statfs_t
	if syscall.Statfs(path, &st) != nil || uint32(st.Type) != fuse {
		return nil
	}
	paths := make([]byte, 64<<10) // the largest attribute
	n, err := syscall.Getxattr(path, "user.mergerfs.allpaths", paths)
	if err != nil {
		return nil
	}
	for dir := range strings.FieldsFuncSeq(string(paths[:n]), func(r rune) bool { return r == 0 }) {
		parts = append(parts, fmt.Sprintf("%s %d", dir, creationTime(dir)))
	}
	return parts
}

// creationTime returns when a directory was created. It returns 0 if the disk does not record that, or this process
// cannot see the disk, as in a container.
func creationTime(dir string) int64 {
	root, err := safefs.Open(dir)
	if err != nil {
		return 0
	}
	defer root.Close()
	born, _ := root.BirthTime(".")
	return born
}

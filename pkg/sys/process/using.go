package process

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Using describes the other processes that have a file open or mapped below dir, or their working directory there. It
// needs the /proc of Linux, and does not access dir.
func Using(dir string) (names []string) {
	if parent, err := filepath.EvalSymlinks(filepath.Dir(dir)); err == nil {
		dir = filepath.Join(parent, filepath.Base(dir))
	}
	inside := func(link string) bool {
		target, err := os.Readlink(link)
		return err == nil && strings.HasPrefix(target+"/", dir+"/")
	}
	self, _ := os.Readlink("/proc/self")
	all, _ := filepath.Glob("/proc/[0-9]*")
	for _, p := range all {
		files, _ := filepath.Glob(p + "/fd/*")
		maps, _ := os.ReadFile(p + "/maps") // another user's cannot be read
		uses := inside(p+"/cwd") || slices.ContainsFunc(files, inside) || strings.Contains(string(maps), " "+dir+"/")
		if pid := filepath.Base(p); uses && pid != self {
			names = append(names, Describe(pid))
		}
	}
	return names
}

// Describe returns the name and the ID of a process, for display.
func Describe(pid string) string {
	name, err := os.ReadFile("/proc/" + pid + "/comm")
	if err != nil || len(name) == 0 {
		return "process " + pid
	}
	return string(name[:len(name)-1]) + " (" + pid + ")"
}

package process

import (
	"os"
	"path/filepath"
	"strings"
	"time"
)

// longestUnlink is how long a program may take to delete one file.
const longestUnlink = time.Minute

// IsChanging reports whether another process has a directory at or below root open, whose names have changed lately. A
// program that removes a tree has, also while it deletes a huge file, ignored files or the history, which the watcher
// does not report. Only Linux shows this, and only for the user's own processes.
func IsChanging(root string) (yes, known bool) {
	self, err := os.Readlink("/proc/self")
	if err != nil {
		return false, false
	}
	if root, err = filepath.Abs(root); err == nil {
		root, err = filepath.EvalSymlinks(root)
	}
	if err != nil {
		return false, false
	}
	links, _ := filepath.Glob("/proc/[0-9]*/fd/*") // the pattern is well-formed
	for _, link := range links {
		if !strings.HasPrefix(link, "/proc/"+self+"/") && isChangingDir(link, root) {
			return true, true
		}
	}
	return false, true
}

func isChangingDir(link, root string) bool {
	if target, err := os.Readlink(link); err != nil || !strings.HasPrefix(target+"/", root+"/") {
		return false // without a stat, which may hang on another disk
	}
	info, err := os.Stat(link)
	return err == nil && info.IsDir() && time.Since(info.ModTime()).Abs() < longestUnlink
}

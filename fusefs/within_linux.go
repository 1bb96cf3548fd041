package fusefs

import (
	"os"
	"strings"
)

// Holds reports whether a directory, an absolute path without links, is in a mount of resonate. Such a directory must
// not be synced, nor accessed by the daemon that serves it.
func Holds(dir string) bool {
	table, err := os.ReadFile("/proc/self/mountinfo")
	return err == nil && kindAt(string(table), dir) == "fuse.resonate"
}

// kindAt returns the file system type of a directory: that of the last mount at the deepest mountpoint above it.
func kindAt(table, dir string) (kind string) {
	deepest := -1
	for line := range strings.Lines(table) {
		fields, rest, _ := strings.Cut(line, " - ")
		before, after := strings.Fields(fields), strings.Fields(rest)
		if len(before) < 5 || len(after) == 0 {
			continue
		}
		at := unescape(before[4])
		if (at == "/" || dir == at || strings.HasPrefix(dir, at+"/")) && len(at) >= deepest {
			deepest, kind = len(at), after[0]
		}
	}
	return kind
}

// unescape undoes the kernel's escapes in a mountpoint.
var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace

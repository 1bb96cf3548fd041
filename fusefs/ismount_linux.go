package fusefs

import (
	"os"
	"strings"
)

// Holds reports whether a directory, an absolute path without links, is in a mount of resonate. Such a directory must
// not be synced, nor accessed by the daemon that serves it.
func Holds(dir string) bool { return ownDevice(dir) != "" }

// ownDevice returns the device, as MAJOR:MINOR, of the mount of resonate that a path is in, or "".
func ownDevice(path string) string {
	table, _ := os.ReadFile("/proc/self/mountinfo") // without it there is no mount
	if kind, device := mountAt(string(table), path); kind == "fuse.resonate" {
		return device
	}
	return ""
}

// mountAt returns the file system type and the device of a directory: those of the last mount at the deepest mountpoint
// above it.
func mountAt(table, dir string) (kind, device string) {
	deepest := -1
	for line := range strings.Lines(table) {
		fields, rest, _ := strings.Cut(line, " - ")
		before, after := strings.Fields(fields), strings.Fields(rest)
		if len(before) < 5 || len(after) == 0 {
			continue
		}
		at := unescape(before[4])
		if (at == "/" || dir == at || strings.HasPrefix(dir, at+"/")) && len(at) >= deepest {
			deepest, kind, device = len(at), after[0], before[2]
		}
	}
	return kind, device
}

// unescape undoes the kernel's escapes in a mountpoint.
var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace

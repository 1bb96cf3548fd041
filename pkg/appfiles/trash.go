package appfiles

import "strings"

// A Trash is the trash directory in a path.
type Trash struct {
	Parent  string // the path before it, with its slash
	Start   int    // where the names of deleted files begin
	Certain bool   // otherwise it is only called "trash", and may hold a user's work
}

// TrashOf returns the outermost trash directory above a path.
func TrashOf(path string) (t Trash, ok bool) {
	for name := range strings.SplitAfterSeq(path, "/") {
		t.Parent, t.Start = path[:t.Start], t.Start+len(name)
		t.Certain = strings.EqualFold(name, ".trash/") || name == ".Trashes/" || strings.HasPrefix(name, ".Trash-") ||
			strings.EqualFold(name, "$recycle.bin/")
		if !t.Certain && !strings.EqualFold(name, "trash/") {
			continue
		}
		if strings.HasPrefix(path[t.Start:], "files/") && name != "trash/" { // as on Linux desktops
			t.Start, t.Certain = t.Start+len("files/"), true
		}
		return t, t.Start < len(path)
	}
	return Trash{}, false
}

package durable

import (
	"path/filepath"
	"strings"
)

// CarriedDir is where a folder that is carried between machines has its node's state.
const CarriedDir = ".resonate/carried"

// IsCarried reports whether a file is part of such a state. Its mode then says nothing: the disk may have no modes, and
// whoever has the disk has the file.
func IsCarried(path string) bool { return strings.Contains(filepath.ToSlash(path), "/"+CarriedDir+"/") }

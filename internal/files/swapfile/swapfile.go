// Package swapfile recognises the swap and lock files of editors. One that is restored makes its document look open.
package swapfile

import (
	"path"
	"slices"
)

// patterns are the names that Vim, Emacs, Kate, LibreOffice and Microsoft Office use.
var patterns = []string{".*.sw[m-px]", ".#?*", "#?*#", ".*.kate-swp", ".~lock.*#", "~$*.*"}

// Is reports whether the file at a slash-separated path has such a name.
func Is(file string) bool {
	name := path.Base(file)
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		matches, _ := path.Match(pattern, name) // the patterns are valid
		return matches
	})
}

package appfiles

import (
	"path"
	"slices"
)

// This file recognises the swap and lock files of editors. One that is restored makes its document look open.

// swapPatterns are the names that Vim, Emacs, Kate, LibreOffice and Microsoft Office use.
var swapPatterns = []string{".*.sw[m-px]", ".#?*", "#?*#", ".*.kate-swp", ".~lock.*#", "~$*.*"}

// IsSwapFile reports whether the file at a slash-separated path has such a name.
func IsSwapFile(file string) bool {
	name := path.Base(file)
	return slices.ContainsFunc(swapPatterns, func(pattern string) bool {
		matches, _ := path.Match(pattern, name) // the patterns are valid
		return matches
	})
}

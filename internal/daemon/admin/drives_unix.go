//go:build unix

package admin

import "io/fs"

// drives returns nil: there is only one root directory.
func drives() []string { return nil }

func isHidden(e fs.DirEntry) bool { return e.Name()[0] == '.' }

// tidyPath returns a typed path as it is.
func tidyPath(path string) string { return path }

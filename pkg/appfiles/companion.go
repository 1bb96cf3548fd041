package appfiles

import (
	"strings"
)

// This file recognises the files that a program keeps beside another file, and that have some of its content:
// the journals of SQLite, and the swap, undo and backup files of editors. They are ignored with that file.

// OwnersOf returns the names of the files to which a file of this name may belong. For most names, there are none.
func OwnersOf(name string) []string {
	if u, role := Of(name, ByName); role == Journal {
		return []string{u.Root}
	}
	if original, ok := between(".", name, ".un~"); ok { // Vim's undo file
		return []string{original}
	}
	if original, ok := between("", name, "~"); ok {
		return []string{original}
	}
	if original, ok := between("#", name, "#"); ok { // Emacs
		return []string{original}
	}
	for _, suffix := range [...]string{".swp", ".swo", ".swn", ".kate-swp"} {
		if original, ok := between(".", name, suffix); ok {
			return []string{original, "." + original} // Vim adds no second dot
		}
	}
	return nil
}

func between(prefix, name, suffix string) (middle string, ok bool) {
	if len(name) <= len(prefix)+len(suffix) || !strings.HasSuffix(name, suffix) || !strings.HasPrefix(name, prefix) {
		return "", false
	}
	return name[len(prefix) : len(name)-len(suffix)], true
}

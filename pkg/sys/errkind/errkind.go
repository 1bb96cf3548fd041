// Package errkind classifies the errors of the operating system by their Unix names.
//
// On Windows, package syscall defines EADDRINUSE and the other Unix errors, but no system call returns them. So a
// comparison by errors.Is compiles there, and never matches.
package errkind

import (
	"errors"
	"slices"
	"strings"
	"syscall"
)

// Is reports whether err is one of the given Unix errors, or what this system returns in its place.
func Is(err error, kinds ...syscall.Errno) bool {
	return err != nil && anyCode(kinds, func(code syscall.Errno) bool { return errors.Is(err, code) })
}

// Mentions is like Is for an error of which only the text is left.
func Mentions(text string, kinds ...syscall.Errno) bool {
	return anyCode(kinds, func(code syscall.Errno) bool { return strings.Contains(text, code.Error()) })
}

func anyCode(kinds []syscall.Errno, matches func(syscall.Errno) bool) bool {
	for _, kind := range kinds {
		if matches(kind) || slices.ContainsFunc(native[kind], matches) {
			return true
		}
	}
	return false
}

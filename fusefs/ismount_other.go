//go:build !linux

package fusefs

// Holds reports whether a directory is in a mount of resonate.
func Holds(string) bool { return false }

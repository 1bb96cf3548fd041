//go:build !linux || portable

package beneath

// HoleEnd always returns at on this system, so holes are read.
func HoleEnd(_ int, at int64) int64 { return at }

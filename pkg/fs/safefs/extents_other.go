//go:build !linux || portable

package safefs

import "os"

// Clone always returns false on this system, so the caller must copy the content.
func Clone(_, _ *os.File) bool { return false }

// CloneRange always returns false on this system.
func CloneRange(_, _ *os.File, _, _ int64) bool { return false }

// HoleEnd always returns at on this system, so holes are read.
func HoleEnd(_ int, at int64) int64 { return at }

// StartWriting does nothing on this system.
func StartWriting(*os.File) {}

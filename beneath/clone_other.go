//go:build !linux

package beneath

import "os"

// Clone can do nothing here: the content is to be copied.
func Clone(_, _ *os.File) bool { return false }

// CloneRange can do nothing here either.
func CloneRange(_, _ *os.File, _, _ int64) bool { return false }

//go:build !linux

package beneath

import "os"

// Clone can do nothing here: the content is to be copied.
func Clone(_, _ *os.File) bool { return false }

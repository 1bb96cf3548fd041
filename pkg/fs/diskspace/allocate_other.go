//go:build !linux || portable

package diskspace

import (
	"errors"
	"os"
)

// Allocate fails on this system.
func Allocate(*os.File, int64) error { return errors.ErrUnsupported }

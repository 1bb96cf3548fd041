//go:build !linux

package beneath

import (
	"errors"
	"os"
)

// TryLeases has nothing to find out: there are none.
func (r *Root) TryLeases(Label, string) error { return nil }

// InUse tells whether anyone has the regular file at path open. Only Linux tells.
func (r *Root) InUse(string) bool { return false }

func takeLease(*os.File) error { return errors.ErrUnsupported }

func endLease(*os.File) {}

// Awaited tells whether somebody has tried to open the file since the lease was granted. Only Linux grants one.
func (Leased) Awaited() bool { return true }

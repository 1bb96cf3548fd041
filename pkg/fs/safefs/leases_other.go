//go:build !linux || portable

package safefs

import (
	"errors"
	"os"
)

// TryLeases does nothing: this system has no leases.
func (r *Root) TryLeases(Label, string) error { return nil }

func takeLease(*os.File) error { return errors.ErrUnsupported }

func endLease(*os.File) {}

// Awaited reports whether somebody has tried to open the file since the lease was granted. Only Linux grants one.
func (Leased) Awaited() bool { return true }

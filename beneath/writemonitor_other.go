//go:build !linux || portable

package beneath

import "errors"

// A Lookout detects writes to a file by other processes. It works only on Linux.
type Lookout struct{}

// LookOut always fails here.
func LookOut(int) (*Lookout, error) { return nil, errors.ErrUnsupported }

// Others is never called.
func (*Lookout) Others() (wrote, gone bool) { return true, true }

// Close does nothing.
func (*Lookout) Close() {}

// NobodyWrites always returns false on this system.
func NobodyWrites(int) bool { return false }

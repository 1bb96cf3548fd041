//go:build !linux || portable

package safefs

import "errors"

// A WriteMonitor detects writes to a file by other processes. It works only on Linux.
type WriteMonitor struct{}

// MonitorWrites always fails here.
func MonitorWrites(int) (*WriteMonitor, error) { return nil, errors.ErrUnsupported }

// Others is never called.
func (*WriteMonitor) Others() (wrote, gone bool) { return true, true }

// Close does nothing.
func (*WriteMonitor) Close() {}

// NobodyWrites always returns false on this system.
func NobodyWrites(int) bool { return false }

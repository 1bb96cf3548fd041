//go:build !linux || portable

package atime

import (
	"errors"
	"os"

	"resonate/pkg/fs/safefs"
)

// A File cannot be opened on this system.
type File struct{}

// Open returns nil.
func Open(*safefs.Root, string) *File { return nil }

// WasRead returns false.
func WasRead(*safefs.Root, string) bool { return false }

// WasReadSince returns false.
func WasReadSince(*safefs.Root, string, uint64, int64) bool { return false }

// ReadForUser does nothing.
func ReadForUser(*os.File) {}

// Follow returns nil.
func Follow(*safefs.Root, string) (*File, Times) { return nil, Times{} }

// Times fails.
func (*File) Times() (Times, error) { return Times{}, errors.ErrUnsupported }

// Close does nothing.
func (*File) Close() {}

//go:build !linux

package atime

import (
	"errors"

	"resonate/pkg/fs/safefs"
)

// A File cannot be opened on this system.
type File struct{}

// Open returns nil.
func Open(*safefs.Root, string) *File { return nil }

// Reset fails.
func Reset(*safefs.Root, string) error { return errors.ErrUnsupported }

// Times fails.
func (*File) Times() (Times, error) { return Times{}, errors.ErrUnsupported }

// Close does nothing.
func (*File) Close() {}

//go:build !linux

package atime

import (
	"errors"

	"resonate/beneath"
)

// A File cannot be opened on this system.
type File struct{}

// Open returns nil.
func Open(*beneath.Root, string) *File { return nil }

// Reset fails.
func Reset(*beneath.Root, string) error { return errors.ErrUnsupported }

// Times fails.
func (*File) Times() (Times, error) { return Times{}, errors.ErrUnsupported }

// Close does nothing.
func (*File) Close() {}

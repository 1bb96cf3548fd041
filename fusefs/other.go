//go:build !linux

package fusefs

import (
	"context"
	"errors"
)

// A Mount is a folder that is mounted.
type Mount struct{}

// New fails: only Linux has mounts.
func New(Options) (*Mount, error) {
	return nil, errors.New("mounting is not supported on this system: start without -mount, and use the plain folder")
}

// Run is never called.
func (*Mount) Run(context.Context) error { return nil }

// Close is never called.
func (*Mount) Close() error { return nil }

// Holds reports whether a directory is in a mount of resonate.
func Holds(string) bool { return false }

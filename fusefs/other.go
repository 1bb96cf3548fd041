//go:build !linux || 386 || arm

package fusefs

import (
	"context"
	"errors"
)

// A Mount is a folder that is mounted.
type Mount struct{}

// New fails: only Linux has mounts, and go-fuse does not compile for 32 bits.
func New(Options) (*Mount, error) {
	return nil, errors.New("mounting is not supported on this system, only on 64-bit Linux: start without -mount, and use the plain folder")
}

// Run is never called.
func (*Mount) Run(context.Context) error { return nil }

// Close is never called.
func (*Mount) Close() error { return nil }

// Package connect opens the backend that an address names.
package connect

import (
	"fmt"

	"resonate/internal/store/backend"
)

// Options say how to reach a store.
type Options struct {
	Credentials backend.Credentials // for S3
	Meter       backend.Meter
	Prompts     bool // ssh may ask questions on the terminal; never for a daemon
}

// Open returns the backend for an address. It makes no request: a backend connects when it is used, and again after it
// has lost its connection.
func Open(a backend.Address, o Options) (backend.Backend, error) {
	if a.Kind != backend.Directory {
		return nil, fmt.Errorf("open %s: only a directory can hold a store", a)
	}
	return backend.NewDirectory(a.Path, o.Meter), nil
}

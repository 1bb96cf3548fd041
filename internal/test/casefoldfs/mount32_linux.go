//go:build 386 || arm

package casefoldfs

import (
	"errors"
	"testing"
)

// Mount fails: go-fuse does not compile for 32 bits.
func Mount(testing.TB, string, string, Options) error { return errors.ErrUnsupported }

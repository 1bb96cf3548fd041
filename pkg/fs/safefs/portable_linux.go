//go:build portable

package safefs

import "golang.org/x/sys/unix"

// With the tag portable, both renames are emulated, as on FreeBSD.

func renameNoReplace(from, to place) error { return unix.ENOSYS }

func renameExchange(a, b place) error { return unix.ENOSYS }

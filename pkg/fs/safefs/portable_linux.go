//go:build portable

package safefs

import "golang.org/x/sys/unix"

// With the tag portable, both renames are emulated, as on FreeBSD.

func renameNoReplace(from, to nameInDir) error { return unix.ENOSYS }

func renameExchange(a, b nameInDir) error { return unix.ENOSYS }

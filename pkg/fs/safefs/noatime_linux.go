//go:build !portable

package safefs

import "golang.org/x/sys/unix"

// oNoATime keeps a read from changing the access time. Only the owner of a file may ask for it.
const oNoATime = unix.O_NOATIME

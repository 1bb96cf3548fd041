//go:build !linux || portable

package beneath

import "golang.org/x/sys/unix"

// Extended attributes are synced only on Linux, because other systems have different names and rules. Attributes from a
// peer are refused.

// errNoXattr is the error for getting or removing an attribute that does not exist.
const errNoXattr = unix.ENOENT

func listXattrs(fd int) ([]string, error) { return nil, nil }

func getXattr(fd int, name string) ([]byte, error) { return nil, errNoXattr }

func setXattr(fd int, name string, value []byte) error { return unix.ENOTSUP }

func removeXattr(fd int, name string) error { return unix.ENOTSUP }

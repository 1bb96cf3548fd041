//go:build !darwin && (!linux || portable)

package safefs

import "syscall"

// Extended attributes are synced only on Linux and macOS. Attributes from a peer are refused.

const hasXattrs = false

// errNoXattr is the error for getting or removing an attribute that does not exist.
const errNoXattr = syscall.ENOENT

func listXattrs(fd int) ([]string, error) { return nil, nil }

func getXattr(fd int, name string) ([]byte, error) { return nil, errNoXattr }

func setXattr(fd int, name string, value []byte) error { return syscall.EOPNOTSUPP }

func removeXattr(fd int, name string) error { return syscall.EOPNOTSUPP }

//go:build !linux || portable

package beneath

import "syscall"

// Extended attributes are synced only on Linux, because other systems have different names and rules. Attributes from a
// peer are refused.

const hasXattrs = false

// errNoXattr is the error for getting or removing an attribute that does not exist.
const errNoXattr = syscall.ENOENT

func listXattrs(fd int) ([]string, error) { return nil, nil }

func getXattr(fd int, name string) ([]byte, error) { return nil, errNoXattr }

func setXattr(fd int, name string, value []byte) error { return syscall.EOPNOTSUPP }

func removeXattr(fd int, name string) error { return syscall.EOPNOTSUPP }

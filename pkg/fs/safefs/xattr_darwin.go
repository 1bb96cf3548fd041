package safefs

import (
	"golang.org/x/sys/unix"

	"resonate/pkg/fs/macattr"
)

const hasXattrs = true

// errNoXattr is the error for getting or removing an attribute that does not exist.
const errNoXattr = unix.ENOATTR

var mac = macattr.System{
	Flistxattr: unix.Flistxattr, Fgetxattr: unix.Fgetxattr, Fsetxattr: unix.Fsetxattr, Fremovexattr: unix.Fremovexattr,
}

func listXattrs(fd int) ([]string, error) { return mac.List(fd) }

func getXattr(fd int, name string) ([]byte, error) { return mac.Get(fd, name, MaxXattrs) }

func setXattr(fd int, name string, value []byte) error {
	return retryEINTR(func() error { return mac.Set(fd, name, value) })
}

func removeXattr(fd int, name string) error {
	return retryEINTR(func() error { return mac.Remove(fd, name) })
}

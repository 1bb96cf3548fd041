package safefs

import (
	"crypto/rand"
	"errors"
	"path"
	"sync"

	"golang.org/x/sys/windows"
)

// A file gets its ACL when it is created, and a rename does not change that. The rules of inheritance are intricate, so
// Windows itself applies them here: to a model, which is created in a temporary directory with the same ACL.

// A heir is a new file or directory, in a directory with some ACL.
type heir struct {
	parent string // the ACL, as text
	isDir  bool
}

// inheritedACLs has the *windows.SECURITY_DESCRIPTOR of each heir that had a model.
var inheritedACLs sync.Map

func (r *Root) inheritRights(l Label, temp, to string) error {
	if path.Dir(temp) == path.Dir(to) {
		return nil
	}
	info, err := r.Lstat(temp)
	if err != nil || info.Kind == File && info.Links > 1 { // its other names have the same ACL
		return err
	}
	err = r.at(path.Dir(to), func(dir nameInDir) error {
		return r.at(temp, func(p nameInDir) error { return p.encryptLike(dir) })
	})
	if err != nil {
		return err
	}
	parent, err := r.aclAt(path.Dir(to))
	if hasNoACLs(err) || err == nil && parent == nil {
		return nil
	} else if err != nil {
		return err
	}
	h := heir{parent.String(), info.Kind == Dir}
	want, known := inheritedACLs.Load(h)
	if !known {
		if want, err = r.modelACL(l, path.Dir(temp), parent, h.isDir); err != nil {
			return err
		}
		inheritedACLs.Store(h, want)
	}
	return r.withHandle(temp, func(fd int) error {
		before, _, err := typeOf(fd)
		if err != nil {
			return err
		}
		if changed, err := setACL(fd, want.(*windows.SECURITY_DESCRIPTOR)); err != nil || !changed || h.isDir {
			return err
		}
		return setAttributes(fd, before.attributes) // as in carryOver
	})
}

// modelACL returns the ACL of a new file or directory whose directory has the ACL parent. It works below scratch.
func (r *Root) modelACL(l Label, scratch string, parent *windows.SECURITY_DESCRIPTOR, isDir bool) (*windows.SECURITY_DESCRIPTOR, error) {
	dir := path.Join(scratch, rand.Text()+".part")
	model := dir + "/model"
	if err := r.Mkdir(l, dir, 0o700); err != nil {
		return nil, err
	}
	defer r.RemoveDir(l, dir)
	err := r.withHandle(dir, func(fd int) error { _, err := setACL(fd, parent); return err })
	switch {
	case err != nil:
	case isDir:
		err = r.Mkdir(l, model, 0o700)
		defer r.RemoveDir(l, model)
	default:
		_, err = r.WriteFile(l, model, nil, 0o600, 0)
		defer r.Remove(l, model)
	}
	if err != nil {
		return nil, err
	}
	return r.aclAt(model)
}

func (r *Root) withHandle(path string, do func(fd int) error) error {
	return r.at(path, func(p nameInDir) error { return p.with(changeAttributes, do) })
}

func (r *Root) aclAt(path string) (sd *windows.SECURITY_DESCRIPTOR, err error) {
	err = r.at(path, func(p nameInDir) error {
		return p.with(request{}, func(fd int) (err error) {
			sd, err = aclOf(fd)
			return err
		})
	})
	return sd, err
}

// hasNoACLs reports whether an error of aclOf means that the file system has none.
func hasNoACLs(err error) bool {
	return err != nil && (unsupported(err) || errors.Is(err, windows.ERROR_NO_SECURITY_ON_OBJECT))
}

// aclOf returns the security descriptor of an open file, with only its discretionary ACL.
func aclOf(fd int) (*windows.SECURITY_DESCRIPTOR, error) {
	fd, err := openAgain(fd, request{access: windows.READ_CONTROL})
	if err != nil {
		return nil, err
	}
	defer closeFD(fd)
	sd, err := windows.GetSecurityInfo(windows.Handle(fd), windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION)
	if err != nil || sd == nil {
		return nil, translate(err)
	}
	if control, _, _ := sd.Control(); control&windows.SE_DACL_AUTO_INHERITED != 0 { // setACL keeps it only on request
		err = sd.SetControl(windows.SE_DACL_AUTO_INHERIT_REQ, windows.SE_DACL_AUTO_INHERIT_REQ)
	}
	return sd, err
}

// copyACL copies an ACL that differs, with its inherited entries: the new file is not yet in the directory from which
// it would inherit them.
func copyACL(from, to int) (copied bool, err error) {
	want, err := aclOf(from)
	if hasNoACLs(err) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	return setACL(to, want)
}

// setACL gives an open file the ACL want, unless it has that, or want is nil.
func setACL(fd int, want *windows.SECURITY_DESCRIPTOR) (changed bool, err error) {
	have, err := aclOf(fd)
	if hasNoACLs(err) {
		return false, nil
	} else if err != nil || want == nil || have != nil && want.String() == have.String() {
		return false, err
	}
	if fd, err = openAgain(fd, request{access: windows.WRITE_DAC}); err != nil {
		return false, err
	}
	defer closeFD(fd)
	return true, translate(windows.SetKernelObjectSecurity(windows.Handle(fd), windows.DACL_SECURITY_INFORMATION, want))
}

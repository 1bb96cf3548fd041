package safefs

import (
	"cmp"
	"errors"
	"fmt"

	"golang.org/x/sys/windows"
)

// carriedAttributes are those that a new version of a file takes from the old one.
const carriedAttributes = windows.FILE_ATTRIBUTE_HIDDEN | windows.FILE_ATTRIBUTE_SYSTEM

// carryOver gives the new version of a file the ACL and the hidden attribute of the old one.
func carryOver(old, fresh int) error {
	from, _, errFrom := typeOf(old)
	to, _, errTo := typeOf(fresh)
	if err := cmp.Or(errFrom, errTo); err != nil {
		return err
	}
	copied, err := copyACL(old, fresh)
	if err != nil {
		return fmt.Errorf("copy the access control list: %w", err)
	}
	// Under Wine, a new ACL may have changed the read-only attribute.
	if want := to.attributes | from.attributes&carriedAttributes; want != to.attributes || copied {
		return setAttributes(fresh, want)
	}
	return nil
}

// aclOf returns the security descriptor of an open file, with only its discretionary ACL.
func aclOf(fd int) (*windows.SECURITY_DESCRIPTOR, error) {
	fd, err := openAgain(fd, request{access: windows.READ_CONTROL})
	if err != nil {
		return nil, err
	}
	defer closeFD(fd)
	sd, err := windows.GetSecurityInfo(windows.Handle(fd), windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION)
	return sd, translate(err)
}

// copyACL copies an ACL that differs, with its inherited entries: the new file is not yet in the directory from which
// it would inherit them.
func copyACL(from, to int) (copied bool, err error) {
	want, errFrom := aclOf(from)
	have, errTo := aclOf(to)
	if err := cmp.Or(errFrom, errTo); unsupported(err) || errors.Is(err, windows.ERROR_NO_SECURITY_ON_OBJECT) {
		return false, nil
	} else if err != nil || want == nil || have != nil && want.String() == have.String() {
		return false, err
	}
	if control, _, _ := want.Control(); control&windows.SE_DACL_AUTO_INHERITED != 0 { // it is kept only on request
		if err := want.SetControl(windows.SE_DACL_AUTO_INHERIT_REQ, windows.SE_DACL_AUTO_INHERIT_REQ); err != nil {
			return false, err
		}
	}
	fd, err := openAgain(to, request{access: windows.WRITE_DAC})
	if err != nil {
		return false, err
	}
	defer closeFD(fd)
	return true, translate(windows.SetKernelObjectSecurity(windows.Handle(fd), windows.DACL_SECURITY_INFORMATION, want))
}

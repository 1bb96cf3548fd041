package safefs

import (
	"cmp"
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

package safefs

import "encoding/binary"

// The layout of an ACL's attribute, from linux/posix_acl_xattr.h.
const (
	ACLHeader, ACLEntry = 4, 8 // sizes; an entry has a tag, permissions and an ID

	ACLOwner, ACLGroup, ACLMask, ACLOther = 0x01, 0x04, 0x10, 0x20 // tags
)

// DeniedBy returns the bits for the group and for others that a default ACL takes from the mode of each new file: see
// acl(5). def may be nil.
func DeniedBy(def []byte) (denied uint32) {
	for i := ACLHeader; i+ACLEntry <= len(def); i += ACLEntry {
		switch lacks := uint32(^binary.LittleEndian.Uint16(def[i+2:]) & 7); binary.LittleEndian.Uint16(def[i:]) {
		case ACLGroup, ACLMask: // a mask comes later, and takes the group's place in the mode
			denied = denied&^0o070 | lacks<<3
		case ACLOther:
			denied |= lacks
		}
	}
	return denied
}

// InheritRights gives the new file or empty directory temp, which is about to be renamed to path, the access rights
// and the encryption that it would have got if it had been created there. It does so only on Windows: elsewhere, those
// are its mode and extended attributes.
func (r *Root) InheritRights(l Label, temp, path string) error {
	return linkError("inherit rights", temp, path, r.inheritRights(l, temp, path))
}

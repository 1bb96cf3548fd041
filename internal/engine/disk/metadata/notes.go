package metadata

import (
	"slices"
	"strings"

	"resonate/internal/folder/index"
)

// A note is an item in a record's list of refused names that names no attribute. It says why the file differs from its
// entry, and stays with the record as the list does. These are the prefixes of the notes.
const (
	inheritedNote = "inherited=" // and a digest of the ACLs that the file has from its directory
	withheldNote  = "withheld="  // and the permissions, in octal, that it lacks because of that directory's default ACL
	foreignNote   = "owned by="  // and the user who alone may set its mode and mtime
)

func items(d index.Disk) []string {
	if d.Refused == "" {
		return nil
	}
	return strings.Split(strings.TrimSuffix(d.Refused, "\x00"), "\x00")
}

// Refused returns what a disk has refused to store of a path.
func Refused(d index.Disk) []string {
	return slices.DeleteFunc(items(d), func(item string) bool {
		return strings.HasPrefix(item, inheritedNote) || strings.HasPrefix(item, withheldNote)
	})
}

// noteOf returns the note of d that has a prefix, or "".
func noteOf(d index.Disk, prefix string) string {
	for _, item := range items(d) {
		if strings.HasPrefix(item, prefix) {
			return item
		}
	}
	return ""
}

// setNote replaces the note of d that has a prefix. "" removes it.
func setNote(d *index.Disk, prefix, note string) {
	if old := noteOf(*d, prefix); old != "" {
		d.Refused = strings.Replace(d.Refused, old+"\x00", "", 1)
	}
	if note != "" {
		d.Refused += note + "\x00"
	}
}

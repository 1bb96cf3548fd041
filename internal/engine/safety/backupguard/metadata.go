package backupguard

import (
	"slices"
	"syscall"

	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file is the part of Judge (judge.go) for files whose content is unchanged. Few tools make an exact copy: plain
// tar keeps only whole seconds, cp -r keeps no dates, both apply the umask, and most drop extended attributes. If that
// loss were published as an edit, it would win over a peer's deletion or newer content.

const (
	usualUmask = 0o022 | syscall.S_ISUID | syscall.S_ISGID | syscall.S_ISVTX // the bits that a copy commonly loses
	anyUmask   = usualUmask | 0o077
)

// judgeMetadata decides whether a backup tool or a user has changed the metadata of a path with the synced content.
func judgeMetadata(m index.Mismatch, d Difference) Verdict {
	synced, have := &d.Synced.Attributes, d.Have
	undated := m.Restored == index.Undated
	rounded := reconcile.IsRounded(have.MTime, synced.MTime)
	inexact := undated || rounded || m.Rounded
	lostBits := synced.Mode &^ have.Mode
	switch {
	case have.MTime != synced.MTime && !undated && !rounded, gains(have, synced):
		return Edit
	case !inexact && (!d.Created || have.Owner != synced.Owner):
		return Edit
	case lostBits == 0, inexact && lostBits&^usualUmask == 0:
		return RepairMetadata
	}
	return choose(false, lostBits&^usualUmask == 0 || inexact && lostBits&^anyUmask == 0)
}

// gains reports whether have has a permission or an extended attribute that synced lacks. No copy adds those.
func gains(have, synced *merkle.Attributes) bool {
	return have.Mode&^synced.Mode != 0 || slices.ContainsFunc(have.Xattrs, func(x merkle.Xattr) bool {
		return !slices.ContainsFunc(synced.Xattrs, func(s merkle.Xattr) bool {
			return s.Name == x.Name && string(s.Value) == string(x.Value)
		})
	})
}

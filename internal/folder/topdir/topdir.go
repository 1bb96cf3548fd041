// Package topdir creates the directory of a new folder, which must be no more open than the sender's.
//
// The directory is needed before the sender can be asked. So it is created private, and gets the sender's mode later.
package topdir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"resonate/internal/folder"
	"resonate/pkg/fs/private"
	"resonate/pkg/fs/safefs"
)

// A Mode has the permissions and the sticky bit of a folder's directory, as in chmod(2). Zero means unknown.
type Mode uint32

const (
	owner, group, othersWrite Mode = 0o700, 0o070, 0o002
	sticky                    Mode = 0o1000
)

// IsKnown reports whether a mode can be passed on. One that lets anybody replace files cannot: systems and disks
// without modes show that.
func (m Mode) IsKnown() bool { return m != 0 && (m&othersWrite == 0 || m&sticky != 0) }

// ForNew returns the mode of a new folder whose sender has m.
func (m Mode) ForNew() Mode {
	if !m.IsKnown() {
		return owner
	}
	return m&0o1777 | owner
}

// ModeOf returns the mode of a folder.
func ModeOf(dir string) Mode {
	root, err := safefs.Open(dir)
	if err != nil {
		return 0
	}
	defer root.Close()
	info, err := root.Info()
	if err != nil || root.Limits().NoModes || folder.IsModeless(dir) {
		return 0
	}
	if xattr(root, safefs.XattrAccessACL) != nil { // the group's bits are its mask, and grant the group nothing
		return Mode(info.Mode) & 0o1777 &^ group
	}
	return Mode(info.Mode) & 0o1777
}

// ParseListed is ModeOf for the first word that ls -ld prints, such as "drwxr-x---+".
func ParseListed(word string) (m Mode) {
	if len(word) < 10 || word[0] != 'd' {
		return 0
	}
	for _, c := range []byte(word[1:10]) {
		if m <<= 1; c >= 'a' && c <= 'z' {
			m |= 1
		}
	}
	if word[9] == 't' || word[9] == 'T' {
		m |= sticky
	}
	if word[10:] == "+" {
		m &^= group
	}
	return m
}

func xattr(root *safefs.Root, name string) []byte {
	list, _, _ := root.Xattrs(".") // a disk without attributes has no ACLs
	for _, x := range list {
		if x.Name == name {
			return x.Value
		}
	}
	return nil
}

// A New is a directory that Make has created. Nil stands for one that existed, and is never changed.
type New struct {
	path    string
	created fs.FileInfo
	adopted bool
}

// Make creates a directory for this user alone, unless it exists. Its parent must exist.
func Make(dir string) (*New, error) {
	err := private.Mkdir(dir)
	if errors.Is(err, fs.ErrExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	n := &New{path: filepath.Clean(dir)}
	n.created, err = os.Lstat(dir)
	return n, err
}

// Waits reports whether the directory is private because the sender's mode is unknown.
func (n *New) Waits() bool { return n != nil && !n.adopted }

// Adopt gives the directory the first known mode of a sender, less what a default ACL denies. It leaves alone one that
// was replaced or has another mode by now.
func (n *New) Adopt(sender Mode) {
	if !n.Waits() || !sender.IsKnown() {
		return
	}
	n.adopted = true
	now, err := os.Lstat(n.path)
	if err != nil || !os.SameFile(now, n.created) || now.Mode() != n.created.Mode() || sender.ForNew() == owner {
		return
	}
	root, err := safefs.Open(n.path)
	if err != nil {
		return
	}
	defer root.Close()
	mode := sender.ForNew() &^ Mode(safefs.DeniedBy(xattr(root, safefs.XattrDefaultACL)))
	perm := fs.FileMode(mode).Perm() | now.Mode()&fs.ModeSetgid
	if mode&sticky != 0 {
		perm |= fs.ModeSticky
	}
	_ = private.Widen(n.path, perm) // a disk without modes may refuse
}

// Private is what the user is told of a new folder whose sender's mode is unknown.
const Private = "the new folder is private (mode 0700), because the sender's mode is unknown; " +
	"if another user needs it, such as a media server, change its permissions"

// Note returns Private if the directory Waits, and else "".
func (n *New) Note() string {
	if n.Waits() {
		return Private
	}
	return ""
}

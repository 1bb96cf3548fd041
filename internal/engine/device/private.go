package device

import (
	"cmp"
	"maps"
	"strings"
	"time"

	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// An app that saves a private file through a temporary name has its content there for a while, and that name may sync.
// Nothing says which uploads are temporary. So a new file is as private as each file beside it that it may be a version
// of: one that the device has read or written, one whose name is part of its own, and any if its name is hidden. If it
// then replaces a file, it gets the mode of that.

// readBits are the rights of the group and of others that a new file has.
const readBits = 0o044

// listingAge is how long the modes of a directory are reused, for each of its entries. Otherwise the cost of filling
// a directory would be quadratic.
const listingAge = 50 * time.Microsecond

// privateFiles has the modes of files that not everybody may read, by path.
type privateFiles struct {
	removed map[string]uint32 // by the device, recently

	dir    string // that was listed last
	listed map[string]uint32
	until  time.Time
}

func isPrivate(info safefs.Info) bool {
	return info.Kind == safefs.File && info.Mode&readBits != readBits
}

func (p *privateFiles) noteRemoved(path string, info safefs.Info) {
	if isPrivate(info) {
		p.removed[path] = info.Mode
	}
}

// deniedBeside returns the rights that a new file at a path must not have.
func (d *device) deniedBeside(path string) (denied uint32, _ error) {
	p, horizon := &d.private, d.horizon()
	dir, name := merkle.SplitPath(path)
	if dir != p.dir || !time.Now().Before(p.until) {
		entries, err := d.Folder.Root.StatDir(cmp.Or(dir, "."))
		if err != nil {
			return 0, err
		}
		p.dir, p.listed, p.until = dir, make(map[string]uint32), time.Now().Add(time.Duration(len(entries))*listingAge)
		for _, e := range entries {
			if isPrivate(e.Info) {
				p.listed[merkle.Join(dir, e.Name)] = e.Info.Mode
			}
		}
	}
	adds := func(other string, mode uint32) bool {
		otherDir, otherName := merkle.SplitPath(other)
		k := d.versions.known[other]
		hasHad := !k.content.IsZero() && k.newMode != mode // else one private upload would lead to the next
		return otherDir == dir && readBits&^mode&^denied != 0 && (hasHad || strings.Contains(name, otherName) || name[0] == '.')
	}
	maps.DeleteFunc(p.removed, func(other string, _ uint32) bool { return !d.versions.known[other].isFreedSince(horizon) })
	for other, mode := range p.removed {
		if adds(other, mode) {
			denied |= 0o077 &^ mode
		}
	}
	for other, mode := range p.listed {
		if !adds(other, mode) {
			continue
		}
		if _, err := d.statDisk(other); err == nil { // else it is ignored, and no device can save it
			denied |= 0o077 &^ mode
		}
	}
	return denied, nil
}

// setNewMode gives an upload that succeeds no file its mode at a path.
func (d *device) setNewMode(c *content, path string) error {
	denied, err := d.deniedBeside(path)
	if err != nil {
		return err
	}
	info, err := d.Folder.Root.Lstat(c.file)
	if c.newMode = info.Mode &^ denied; err != nil || c.newMode == info.Mode {
		return err
	}
	return d.Folder.Root.Chmod("upload.chmod", c.file, c.newMode)
}

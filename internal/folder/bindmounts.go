package folder

import (
	"cmp"
	"fmt"

	"resonate/internal/folder/statefile"
	"resonate/pkg/fs/safefs"
)

// A bind mount of the folder's own file system is synced like any directory. But mounting and unmounting delete no
// file. So while such a path shows another directory than the synced one, it is left out like another file system.

// A bind describes the synced directory at the path of a bind mount.
type bind struct {
	inode   uint64
	mounted bool // false: it is the directory that the mount hides
}

// bindMounts are the bind mounts that were seen in the folder. The mutex of Rules guards them.
type bindMounts struct {
	stateList
	root *safefs.Root
	at   map[string]bind
}

func openBindMounts(root *safefs.Root, state string) (*bindMounts, error) {
	m := &bindMounts{file: statefile.BindMounts, root: root, at: make(map[string]bind)}
	var dir string
	var b bind
	return m, m.file.Scan(state, func() { m.at[dir] = b }, &dir, &b.inode, &b.mounted)
}

func (m *bindMounts) lines() (lines []string) {
	for dir, b := range m.at {
		lines = append(lines, fmt.Sprintf(m.file.Format, dir, b.inode, b.mounted))
	}
	return lines
}

// displaced reports whether the synced directory of a path is unmounted, or hidden by a mount. Neither raises an event,
// so it looks at the disk each time.
func (m *bindMounts) displaced(dir string) bool {
	b, known := m.at[dir]
	if !known || m.root.IsKnownMount(dir) == b.mounted {
		return false
	}
	info, err := m.root.Lstat(dir)
	return err != nil || info.Inode != b.inode // a directory can be mounted on itself
}

// forgetIfPlain forgets a path that shows its synced directory without a mount.
func (m *bindMounts) forgetIfPlain(dir string) {
	if _, known := m.at[dir]; known && !m.root.IsKnownMount(dir) && !m.displaced(dir) {
		delete(m.at, dir)
		m.unsaved = true
	}
}

// forgetBelow forgets the mount points at and below a path, and reports whether there were any.
func (m *bindMounts) forgetBelow(path string) (found bool) {
	for dir := range m.at {
		if Below(path)(dir) {
			delete(m.at, dir)
			m.unsaved, found = true, true
		}
	}
	return found
}

// IsBind reports whether a path, which info describes, is a bind mount of a directory on the folder's file system.
func (s *Rules) IsBind(path string, info safefs.Info) bool {
	return info.Kind == safefs.Dir && s.Holds(info.Device) && s.root.IsKnownMount(path)
}

// NoteBind records a bind mount that shows the directory with an inode number, and reports whether it is new. synced is
// the number of the directory whose files were synced at that path so far, or 0.
func (s *Rules) NoteBind(dir string, inode, synced uint64) (news bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, known := s.binds.at[dir]; known || s.ignored(dir, true) {
		return false
	}
	synced = cmp.Or(synced, inode)
	s.binds.at[dir], s.binds.unsaved = bind{inode: synced, mounted: synced == inode}, true
	return true
}

// BindProblem returns a cause and a remedy for the user if dir is left out because of a bind mount.
func (s *Rules) BindProblem(dir string) (cause, remedy string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case !s.binds.displaced(dir):
		return "", ""
	case s.binds.at[dir].mounted:
		return "its bind mount is gone: it is not synced, and the other machines keep its files",
			"mount it again; or remove this directory, to download the files here"
	}
	return "a bind mount hides its synced files: it is not synced, and the other machines keep those files",
		"unmount it; a bind mount is synced only on an empty directory"
}

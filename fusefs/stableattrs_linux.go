//go:build !386 && !arm

package fusefs

import (
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"resonate/pkg/fs/safefs"
)

// This file hides downloads and evictions from programs. Both change a file's inode number and ctime, and its
// directory's mtime, which git, tar and backup tools would take for edits. The replica reports each of them (see
// Cache), and the mount carries the attributes that it has shown over to the new state, in a shownTable (attrtable.go).
//
// Without an entry in the table, a file's inode number is a hash. That also applies to downloaded files, because the
// disk reuses the inode of an evicted file whose number is still shown.

// stableAttrs is the state that hides downloads and evictions.
type stableAttrs struct {
	table shownTable

	// mu is locked during a download's last step and during an eviction, and read-locked by requests that must not see
	// half of one. Its holder must not wait for the folder, nor for the mutex of a node.
	mu sync.RWMutex
	// needed lists the paths at and below which running requests forbid evictions.
	needed []string
}

// remoteBit is set in the internal st_ino of a file that is not downloaded. The other bits are a hash of its name and
// directory. Programs see another number.
const remoteBit = 1 << 63

func isRemote(st *unix.Statx_t) bool { return st.Ino&remoteBit != 0 }

// describeRemote makes up the attributes of a file that is not downloaded. Its Ino is a hash of the name and of the
// directory's identity, so it does not change when a directory above the file is renamed.
func describeRemote(dir identity, name string, f *RemoteFile) unix.Statx_t {
	t := unix.NsecToTimespec(f.MTime)
	when := unix.StatxTimestamp{Sec: int64(t.Sec), Nsec: uint32(t.Nsec)}
	return unix.Statx_t{
		Ino: shownHash(name, dir.number, uint64(dir.born)) | remoteBit, Nlink: 1, Mode: uint16(unix.S_IFREG | f.Mode), Uid: f.UID, Gid: f.GID,
		Size: uint64(f.Size), Blksize: 4096, Atime: when, Mtime: when, Ctime: when,
		Blocks: (uint64(f.Size) + 4095) / 4096 * 8, // with none, tar and cp take the file for one hole
	}
}

// asRemote describes a file on disk as it is when it is not downloaded.
func asRemote(dir identity, name string, st *unix.Statx_t) unix.Statx_t {
	return describeRemote(dir, name, &RemoteFile{Mode: uint32(st.Mode), Size: int64(st.Size), MTime: nanoseconds(st.Mtime)})
}

func nanoseconds(t unix.StatxTimestamp) int64 { return t.Sec*1e9 + int64(t.Nsec) }

// hashedNumber makes an inode number of a hash. It is above those of disks, and fits a float64, as scripts need. It
// also leaves the highest bits to overlayfs.
func hashedNumber(hash uint64) uint64 { return hash>>12 | 1<<52 }

// keyOf returns the key of a file in the shownTable, and the attributes that programs see if the table has no entry for
// it.
func keyOf(st *unix.Statx_t) (key uint64, real shownAttrs) {
	real = shownAttrs{
		Number: st.Ino, Size: st.Size, Blocks: st.Blocks, MTime: nanoseconds(st.Mtime), CTime: nanoseconds(st.Ctime), Mode: uint32(st.Mode),
	}
	// The number includes the mtime, so that a new file gets another number than one that was renamed away from its
	// path.
	if isRemote(st) {
		real.Number = hashedNumber(shownHash("", st.Ino, uint64(real.MTime)))
		return st.Ino, real
	}
	is := identityOf(st)
	if key = shownHash("", is.number, uint64(is.born)); is.kind == unix.S_IFREG {
		real.Number = hashedNumber(key)
	}
	return key, real
}

// get returns the attributes to show. The caller holds the mutex.
func (s *stableAttrs) get(st *unix.Statx_t) shownAttrs {
	key, real := keyOf(st)
	if a, edited := s.table.get(key, real); !edited || !isRemote(st) {
		return a
	}
	return real // it may be another file of that name
}

// put makes a file show the attributes a until it changes. The caller holds the mutex.
func (s *stableAttrs) put(st *unix.Statx_t, a shownAttrs) {
	key, real := keyOf(st)
	if a.Mode = real.Mode; a == real {
		s.table.delete(key)
	} else {
		s.table.Put(key, real, a)
	}
}

// saveInodes saves the inode numbers and times that programs have seen, for the next mount.
func (m *Mount) saveInodes() {
	if !m.o.Lazy || m.o.Inodes == "" {
		return
	}
	if err := m.stable.table.save(m.o.Inodes); err != nil {
		m.o.Log.Warn("cannot save inode numbers: files in the mount will have different ones after the next start", "cause", err)
	}
}

// numberOf returns the inode number for a new node.
func (m *Mount) numberOf(st *unix.Statx_t) uint64 {
	if !m.o.Lazy && !isRemote(st) {
		return st.Ino
	}
	m.stable.mu.RLock()
	defer m.stable.mu.RUnlock()
	return m.stable.get(st).Number
}

// withStableAttrs returns st without the traces of downloads and evictions.
func (n *node) withStableAttrs(st unix.Statx_t) unix.Statx_t {
	var dir *file
	if n.isDir() {
		if dir, _ = n.acquireFile(); dir != nil {
			defer dir.release()
		}
	}
	s := &n.m.stable
	s.mu.RLock()
	defer s.mu.RUnlock()
	if now := st; dir != nil && dir.stat(&now) == nil { // st may be from the middle of a download
		st = now
	}
	a := s.get(&st)
	st.Size, st.Blocks = a.Size, a.Blocks
	setStamp(&st.Mtime, a.MTime)
	setStamp(&st.Ctime, a.CTime)
	return st
}

// setStamp sets stamp to ns. If ns already equals its value in nanoseconds, stamp stays as it is, which preserves a
// time that overflows an int64.
func setStamp(stamp *unix.StatxTimestamp, ns int64) {
	if t := time.Unix(0, ns); ns != nanoseconds(*stamp) {
		*stamp = unix.StatxTimestamp{Sec: t.Unix(), Nsec: uint32(t.Nanosecond())}
	}
}

// visibly runs a system call that changes a directory. It excludes downloads and evictions meanwhile, because they
// restore the directory's mtime, which would hide this change too.
func (m *Mount) visibly(call func() error) error {
	if m.o.Lazy {
		m.stable.mu.RLock()
		defer m.stable.mu.RUnlock()
	}
	return call()
}

// touch updates the mtime of a directory in which a file that is not downloaded was removed or renamed.
func (d directory) touch() {
	_ = d.m.visibly(func() error { // this fails, harmlessly, unless the daemon owns the directory
		return d.ref.SetTimes([2]unix.Timespec{{Nsec: unix.UTIME_OMIT}, {Nsec: unix.UTIME_NOW}})
	})
}

// preventEviction prevents evictions at and below some paths, until end is called.
func (m *Mount) preventEviction(paths ...string) (end func()) {
	if !m.o.Lazy {
		return func() {}
	}
	s := &m.stable
	s.mu.Lock()
	defer s.mu.Unlock()
	s.needed = append(s.needed, paths...)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, p := range paths {
			i := slices.Index(s.needed, p)
			s.needed = slices.Delete(s.needed, i, i+1)
		}
	}
}

// identityAbove returns the identity of the directory of a path.
func (m *Mount) identityAbove(p string) (identity, bool) {
	ref, is, ok := m.identify(path.Dir(p), unix.S_IFDIR)
	if ok {
		ref.Close()
	}
	return is, ok
}

// hideIn locks the mutex until end is called. end restores the directory's mtime, and the other attributes that
// programs see, so that a download or an eviction in between leaves no trace.
func (s *stableAttrs) hideIn(dir safefs.Ref) (end func()) {
	s.mu.Lock()
	var before, after unix.Statx_t
	if dir.Stat(&before) != nil {
		return s.mu.Unlock
	}
	a := s.get(&before)
	return func() {
		defer s.mu.Unlock()
		if dir.Stat(&after) == nil && after.Mtime != before.Mtime { // the real mtime is sent to peers, and outlives the table
			_ = dir.SetTimes([2]unix.Timespec{{Nsec: unix.UTIME_OMIT}, unix.NsecToTimespec(nanoseconds(before.Mtime))})
		}
		if dir.Stat(&after) == nil && after.Mode == before.Mode {
			s.put(&after, a)
		}
	}
}

// carry transfers the shown attributes from one state of a file to the next. It returns the node of from, or nil. The
// caller holds m.stable.mu.
func (m *Mount) carry(from, to *unix.Statx_t, renamed bool) *node {
	a, n := m.stable.get(from), m.nodes.nodeOf(identityOf(from))
	if n != nil {
		a.Number = n.number
	}
	if renamed {
		a.CTime = time.Now().UnixNano()
	}
	m.stable.put(to, a)
	return n
}

// Download implements View.
func (m *Mount) Download(p string) (done func(placed bool)) {
	dir, above, ok := m.identify(path.Dir(p), unix.S_IFDIR)
	if !ok {
		return func(bool) {}
	}
	end := m.stable.hideIn(dir)
	return func(placed bool) {
		defer dir.Close()
		var st unix.Statx_t
		var n *node
		if placed && dir.StatName(path.Base(p), &st) == nil {
			remote := asRemote(above, path.Base(p), &st)
			n = m.carry(&remote, &st, false)
		}
		if end(); n != nil {
			n.mu.Lock()
			defer n.mu.Unlock()
			is, _, _ := n.lastSeen()
			n.adopt(is, &st)
		}
	}
}

// Evict implements View.
func (m *Mount) Evict(p string, evict func() bool) bool {
	dir, above, ok := m.identify(path.Dir(p), unix.S_IFDIR)
	if !ok {
		return evict()
	}
	defer dir.Close()
	var before, after unix.Statx_t
	name := path.Base(p)
	if dir.StatName(name, &before) != nil || before.Mode&unix.S_IFMT != unix.S_IFREG {
		return false
	}
	n := m.nodes.addRef(m, identityOf(&before), m.numberOf(&before), nil, "") // a program may open it right now
	defer n.forget(1)
	n.mu.Lock()
	defer n.mu.Unlock()
	defer m.stable.hideIn(dir)()
	needs := func(top string) bool { return p == top || strings.HasPrefix(p, top+"/") }
	if n.file != nil || slices.ContainsFunc(m.stable.needed, needs) || dir.StatName(name, &after) != nil || after != before {
		return false
	}
	if !evict() {
		if dir.StatName(name, &after) == nil && identityOf(&after) == identityOf(&before) && asRemote(above, name, &after) == asRemote(above, name, &before) {
			m.carry(&before, &after, false) // it may have been moved away and back
		}
		return false
	}
	after = asRemote(above, name, &before)
	m.carry(&before, &after, false)
	if key, _ := keyOf(&before); identityOf(&before).born == 0 { // the next file with this inode has the same key
		m.stable.table.delete(key)
	}
	n.takeOver(identityOf(&after))
	return true
}

// RemoteMoved implements View.
func (m *Mount) RemoteMoved(from, to string, mode uint32, size, mtime int64) {
	oldDir, oldOK := m.identityAbove(from)
	newDir, newOK := m.identityAbove(to)
	if !oldOK || !newOK {
		return
	}
	f := &RemoteFile{Mode: mode, Size: size, MTime: mtime}
	before, after := describeRemote(oldDir, path.Base(from), f), describeRemote(newDir, path.Base(to), f)
	m.stable.mu.Lock()
	n := m.carry(&before, &after, true)
	m.stable.mu.Unlock()
	if n == nil {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.takeOver(identityOf(&after))
	m.nodes.mu.Lock()
	defer m.nodes.mu.Unlock()
	if parent := m.nodes.find(newDir); parent != nil {
		m.nodes.link(n, parent, path.Base(to))
	} else {
		m.nodes.unlink(n)
	}
}

// remoteChanged gives a file that is not downloaded a new ctime. before describes it before the change.
func (n *node) remoteChanged(before *unix.Statx_t) {
	var st unix.Statx_t
	if n.stat(&st) != nil || !isRemote(&st) {
		return
	}
	s := &n.m.stable
	s.mu.Lock()
	defer s.mu.Unlock()
	a := s.get(before)
	a.Number, a.MTime, a.CTime = n.number, nanoseconds(st.Mtime), time.Now().UnixNano()
	s.put(&st, a)
}

// takeOver gives n the identity of a remote file. Any other node with that identity belongs to an earlier file of the
// same name, and is unlisted. The caller holds n.mu.
func (n *node) takeOver(is identity) {
	t := &n.m.nodes
	t.mu.Lock()
	if other := t.find(is); other != nil && other != n {
		t.unlist(other)
	}
	t.mu.Unlock()
	n.become(is)
}

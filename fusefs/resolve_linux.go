//go:build !386 && !arm

package fusefs

import (
	"errors"
	"path"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"resonate/pkg/fs/safefs"
)

// This file finds the file on disk that a node stands for. A directory and an open file have a descriptor, which
// follows every rename. Any other node is opened under the name where it was last seen, and its identity is checked. If
// another file is there, the request fails with ESTALE, and the kernel looks the name up again. So a request never
// reaches a different file than the one that it is about.

var (
	errNameless      = errors.New("the file has no name in the folder")
	errNotDownloaded = errors.New("the file is not downloaded")
)

// acquireFile returns the open file of n, or opens it by name. The caller must release it.
func (n *node) acquireFile() (*file, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.file != nil {
		return n.file.use(), nil
	}
	var st unix.Statx_t
	ref, err := n.openByName(unix.O_PATH, &st)
	if err != nil {
		return nil, err
	}
	return newFile(ref, false), nil
}

// withFile calls do with the file of a node.
func (n *node) withFile(do func(safefs.Ref) error) error {
	f, err := n.acquireFile()
	if err != nil {
		return err
	}
	defer f.release()
	return do(f.ref)
}

// openByName opens a node where it was last seen. The caller holds its mutex.
func (n *node) openByName(flags int, st *unix.Statx_t) (ref safefs.Ref, err error) {
	is, parent, name := n.lastSeen()
	if parent == nil {
		return safefs.NoRef, n.m.stale.note(name)
	}
	if is.number&remoteBit != 0 && n.isExpected(parent, name) {
		return safefs.NoRef, errNotDownloaded
	}
	err = parent.withFile(func(dir safefs.Ref) error {
		ref, err = dir.Open(name, flags, 0)
		return err
	})
	switch {
	case err == unix.ENOENT && n.m.o.Lazy && n.kind == unix.S_IFREG:
		return safefs.NoRef, errNotDownloaded // the caller finds out if it was deleted instead
	case err == unix.ENOENT, err == unix.ELOOP, err == unix.ENXIO:
		return safefs.NoRef, n.m.stale.note(name)
	case err != nil:
		return safefs.NoRef, err
	}
	if err = ref.Stat(st); err == nil && identityOf(st) != is && !n.adopt(is, st) {
		err = n.m.stale.note(name)
	}
	if err != nil {
		ref.Close()
		return safefs.NoRef, err
	}
	return ref, nil
}

// stat fills st with the attributes of the node's file: on disk, not downloaded, or with an edit that is still
// arriving.
func (n *node) stat(st *unix.Statx_t) error {
	n.mu.Lock()
	if f := n.file; f != nil {
		f.use()
		n.mu.Unlock()
		defer f.release()
		return f.stat(st)
	}
	is, parent, name := n.lastSeen()
	v, err := parent.expected(name), error(unix.ENOENT)
	if v.isFile() && is.number&remoteBit != 0 {
		n.mu.Unlock()
		above, _, _ := parent.lastSeen()
		*st = describeRemote(above, name, &v.RemoteFile)
		return nil
	}
	if parent != nil {
		err = parent.withFile(func(dir safefs.Ref) error { return dir.StatName(name, st) })
	}
	same := err == nil && (identityOf(st) == is || n.adopt(is, st))
	n.mu.Unlock()
	switch {
	case same && v.isFile() && !v.Replaces && n.kind == unix.S_IFREG:
		v.showEdit(st)
		return nil
	case same, err == unix.ENOENT && parent != nil && n.statRemote(parent, name, st):
		return nil
	case err == nil, err == unix.ENOENT:
		return n.m.stale.note(name)
	}
	return err
}

// path returns where a node is in the folder now, "." for the root. The error is errNameless if it was deleted or
// replaced, or has left the folder.
func (n *node) path() (string, error) {
	if n.isRoot() {
		return ".", nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	is, parent, name := n.lastSeen()
	if f := n.file; f != nil && f.download == nil {
		if p, ok := n.m.pathOf(f.ref, is); ok {
			return p, nil
		}
		var st unix.Statx_t // it may have another hard link, or a path too long for the kernel to tell
		if parent == nil || parent.withFile(func(dir safefs.Ref) error { return dir.StatName(name, &st) }) != nil || identityOf(&st) != is {
			return "", errNameless
		}
	}
	if parent == nil && n.file == nil {
		return "", n.m.stale.note(name)
	}
	if parent == nil {
		return "", errNameless
	}
	return parent.below(name)
}

// below returns the path of a name in the directory n.
func (n *node) below(name string) (string, error) {
	dir, err := n.path()
	return path.Join(dir, name), err
}

// pathOf returns the path in the folder that the kernel has for a descriptor.
func (m *Mount) pathOf(ref safefs.Ref, is identity) (string, bool) {
	whole, err := ref.Path()
	p, inside := strings.CutPrefix(whole, m.prefix)
	if err != nil || !inside || hidden(p) { // the folder keeps deleted and replaced files in its history
		return "", false
	}
	if strings.HasSuffix(p, " (deleted)") {
		info, err := m.root.Lstat(p)
		return p, err == nil && info.Inode == is.number
	}
	return p, true
}

// refuseDisplaced returns ESTALE, as NFS does, if the replica has moved f, the file of n, to the history. A peer has
// then deleted or replaced it. A write would be lost, and would damage the old version. A file that was removed through
// this mount stays writable, even if its directory moves to the history.
func (n *node) refuseDisplaced(f *file) error {
	if f.download != nil || n.removed.Load() {
		return nil
	}
	whole, err := f.ref.Path()
	if p, inside := strings.CutPrefix(whole, n.m.prefix); err != nil || !inside || !hidden(p) {
		return nil
	}
	return causedError{unix.ESTALE, "a peer has deleted or replaced the open file"}
}

// pin opens a descriptor for the directory n, so that it can be found after any rename. It does nothing once maxPinned
// directories have one.
func (n *node) pin(parent safefs.Ref, name string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.file != nil || n.m.pinned.Load() >= n.m.maxPinned {
		return
	}
	ref, err := parent.Open(name, unix.O_PATH, 0)
	if err != nil {
		return
	}
	var st unix.Statx_t
	if is, _, _ := n.lastSeen(); ref.Stat(&st) != nil || identityOf(&st) != is {
		ref.Close()
		return
	}
	n.file = newFile(ref, false)
	n.m.pinned.Add(1)
}

func (n *node) unpin() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.file != nil {
		n.file.release()
		n.file = nil
		n.m.pinned.Add(-1)
	}
}

// maxPinned returns how many directories may have a descriptor: a quarter of what the process may open.
func maxPinned() int64 {
	var limit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) != nil {
		return 0
	}
	return int64(min(limit.Cur, 1<<20) / 4)
}

// staleTime is how long a name counts as stale after a request has failed with ESTALE, and how long the lookup that
// follows keeps the file open.
const staleTime = time.Second

// staleNames records the names for which requests have recently failed with ESTALE. The kernel retries a system call
// only once, so a lookup of such a name keeps the file open, and the retry succeeds however often the file is replaced.
type staleNames struct {
	mu    sync.Mutex
	names map[string]time.Time
	// fresh has, by thread, the node that a retried open is about to reach.
	fresh map[uint32]*node
}

// note records that a request for name is stale, and returns ESTALE.
func (s *staleNames) note(name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.names == nil || len(s.names) >= 1000 {
		s.names = make(map[string]time.Time)
	}
	s.names[name] = time.Now()
	return unix.ESTALE
}

func (s *staleNames) has(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, ok := s.names[name]
	return ok && time.Since(at) < staleTime
}

// found records the node that a thread's retried open is about to reach.
func (s *staleNames) found(thread uint32, n *node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fresh == nil || len(s.fresh) >= 1000 {
		s.fresh = make(map[uint32]*node)
	}
	s.fresh[thread] = n
}

// isRepeat reports whether a thread's open of n may be the kernel's retry after an ESTALE. It is true only once.
func (s *staleNames) isRepeat(thread uint32, n *node) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer delete(s.fresh, thread)
	return s.fresh[thread] == n
}

// keepOpen takes over a descriptor of n, and keeps the file open for staleTime.
func (n *node) keepOpen(ref safefs.Ref) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var st unix.Statx_t
	is, _, _ := n.lastSeen()
	if n.file == nil && ref.Stat(&st) == nil && identityOf(&st) == is {
		n.file = newFile(ref, false)
	} else {
		ref.Close()
	}
	if n.file != nil {
		n.opened++
		time.AfterFunc(staleTime, func() { n.closed(false) })
	}
}

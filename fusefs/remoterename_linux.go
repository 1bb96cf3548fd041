//go:build !386 && !arm

package fusefs

import (
	"context"
	"crypto/rand"
	"errors"
	"path"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// This file handles renames that involve remote files. rename(2) cannot move a file that is not on disk, so the replica
// renames it in the synced tree. The files are downloaded first if the replica cannot do that, or if the new name is
// ignored.

// A renaming is a request to rename.
type renaming struct {
	m       *Mount
	request context.Context
	// brief marks the first attempt, which returns a transferError instead of waiting long for a download.
	brief    bool
	from, to string
	via      string // a free name for an exchange to use temporarily; "": none is needed
}

// exchangeName returns a free name for an atomic exchange of two files, or "" if the mount needs none.
func (m *Mount) exchangeName(flags uint32) string {
	if !m.mayHaveRemote() || flags&unix.RENAME_EXCHANGE == 0 {
		return ""
	}
	return "resonate-exchange-" + rand.Text()
}

// renameRemote performs a rename whose source or target is, or contains, a remote file. done is false if the caller
// should use rename(2) instead. target describes the file at the new name, or is nil if there is none.
func (r renaming) renameRemote(target *unix.Statx_t, flags uint) (done bool, err error) {
	m := r.m
	switch {
	case target != nil && flags&unix.RENAME_NOREPLACE != 0:
		return true, unix.EEXIST
	case flags&unix.RENAME_WHITEOUT != 0 && (m.hasRemote(r.from) || m.hasRemote(r.to)):
		return true, unix.EINVAL
	case target != nil && r.via == "" && target.Mode&unix.S_IFMT == unix.S_IFDIR && !m.isEmpty(r.to):
		return true, unix.ENOTEMPTY
	}
	err = errors.ErrUnsupported
	if !r.needsContent() {
		done, err = r.move(target != nil)
	}
	if !errors.Is(err, errors.ErrUnsupported) {
		return done, err
	}
	if err = wait(r.fetch).briefly(r.request, r.brief); err != nil {
		return true, err
	}
	if m.hasRemote(r.from) || r.via != "" && m.hasRemote(r.to) {
		return true, causedError{unix.EIO, "a peer has added a file to the directory during its rename"}
	}
	if done, err = r.move(target != nil); errors.Is(err, errors.ErrUnsupported) && !m.hasRemote(r.from) && !m.hasRemote(r.to) {
		return false, nil
	}
	return done, err
}

// needsContent reports whether files have to be downloaded before the rename.
func (r renaming) needsContent() bool {
	return r.m.leavesSync(r.from, r.to) || r.via != "" && r.m.leavesSync(r.to, r.from)
}

func (r renaming) fetchIfNeeded(request context.Context) error {
	if !r.needsContent() {
		return nil
	}
	return r.fetch(request)
}

// fetch downloads all that the rename moves.
func (r renaming) fetch(request context.Context) error {
	err := r.m.fetchAll(request, r.from)
	if err == nil && r.via != "" {
		err = r.m.fetchAll(request, r.to)
	}
	return err
}

// move lets the replica do the rename, unless all affected files are on disk.
func (r renaming) move(taken bool) (done bool, err error) {
	if !r.m.hasRemote(r.from) && !r.m.hasRemote(r.to) {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.request), moveTimeout)
	defer cancel()
	if taken && r.via != "" {
		return true, r.m.o.Folder.Exchange(ctx, r.from, r.to, r.via)
	}
	return true, r.m.o.Folder.Move(ctx, r.from, r.to)
}

// hasRemote reports whether a file at or below a path is not downloaded.
func (m *Mount) hasRemote(p string) bool {
	if m.remoteAt(p) != nil {
		return true
	}
	info, err := m.root.Lstat(p) // only a directory is worth the wait for RemoteBelow
	return err == nil && modeOf[info.Kind] == unix.S_IFDIR && m.o.Folder.RemoteBelow(p)
}

// isEmpty reports whether a directory is empty. It leaves a failure to the rename.
func (m *Mount) isEmpty(dir string) bool {
	absent := m.o.Folder.RemoteBelow(dir) // first: a file may be downloaded meanwhile
	entries, _ := m.root.ReadDir(dir)
	return len(entries) == 0 && !absent
}

// leavesSync reports whether a rename moves remote files to ignored names. The other machines then delete their copies,
// so the content must be downloaded first.
func (m *Mount) leavesSync(from, to string) bool {
	return m.hasRemote(from) && m.o.Folder.WouldIgnore(from, to)
}

// maxParallelFetches is how many files fetchAll downloads at the same time.
const maxParallelFetches = 32

// fetchAll downloads all files at and below a path. It stops at the first failure.
func (m *Mount) fetchAll(request context.Context, top string) error {
	var work sync.WaitGroup
	var failed atomic.Pointer[error]
	slots := make(chan struct{}, maxParallelFetches)
	for _, p := range m.remoteFiles(top, []string{top}) {
		if slots <- struct{}{}; failed.Load() != nil {
			break
		}
		work.Go(func() {
			if err := m.fetch(request, p); err != nil {
				failed.Store(&err)
			}
			<-slots
		})
	}
	if work.Wait(); failed.Load() != nil {
		return *failed.Load()
	}
	return nil
}

// remoteFiles adds the files below a directory that are not downloaded to a list.
func (m *Mount) remoteFiles(dir string, list []string) []string {
	for _, name := range m.o.Folder.RemoteIn(dir) {
		list = append(list, path.Join(dir, name))
	}
	entries, _ := m.root.ReadDir(dir) // the caller checks that all has come
	for _, e := range entries {
		if modeOf[e.Kind] == unix.S_IFDIR {
			list = m.remoteFiles(path.Join(dir, e.Name), list)
		}
	}
	return list
}

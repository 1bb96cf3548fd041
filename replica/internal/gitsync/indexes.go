package gitsync

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"resonate/folder"
	"resonate/internal/gitrepo"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/transfer"
)

// Indexes tells a refresh of a git index from a real change. By then git has replaced the synced version, so the digest
// of that is stored in the state directory. It is not flushed: without it, a refresh counts as a change.
type Indexes struct {
	Folder *folder.Folder

	lastContent merkle.Hash // of the index that was parsed last
	lastStaged  gitrepo.Staged
}

// Mark returns e, the new version of path after agreed. If it only refreshes a git index, it is marked as such.
func (x *Indexes) Mark(path string, e, agreed *merkle.Entry) *merkle.Entry {
	if e.Live() && x.isRefresh(path, agreed, &e.Attributes) {
		return reconcile.Refreshed(e, agreed)
	}
	return e
}

// isRefresh reports whether path is a git index, and its file, which have describes, stages the same as agreed.
func (x *Indexes) isRefresh(path string, agreed *merkle.Entry, have *merkle.Attributes) bool {
	if !agreed.Live() || agreed.Kind != merkle.File || have.Kind != merkle.File || gitrepo.RoleOf(path) != gitrepo.Index {
		return false
	}
	if have.Content == agreed.Content {
		return true
	}
	before, known := x.stored(path, agreed.Content)
	now, valid := x.parse(path, have.Content)
	return known && valid && before == now
}

// parse returns the digest of the index at path, if that has the given content.
func (x *Indexes) parse(path string, content merkle.Hash) (gitrepo.Staged, bool) {
	if content != x.lastContent {
		data := read(x.Folder, path)
		staged, ok := gitrepo.ParseIndex(data)
		if !ok || transfer.BlocksIn(data).Root() != content {
			return gitrepo.Staged{}, false
		}
		x.lastContent, x.lastStaged = content, staged
	}
	return x.lastStaged, true
}

// fileFor returns the file that has the content hash and the digest of the index at path.
func (x *Indexes) fileFor(path string) string {
	return filepath.Join(x.Folder.State, "git", merkle.HashBlock([]byte(path)).String())
}

// stored returns the stored digest of the index at path, if it is that of the given content.
func (x *Indexes) stored(path string, content merkle.Hash) (s gitrepo.Staged, ok bool) {
	data, _ := os.ReadFile(x.fileFor(path)) // an unreadable digest is an unknown one
	if data, ok = bytes.CutPrefix(data, content[:]); !ok || len(data) != len(s) {
		return s, false
	}
	return gitrepo.Staged(data), true
}

// store stores the digest of e, the synced version of the index at path, if that is on the disk.
func (x *Indexes) store(path string, e *merkle.Entry) error {
	file := x.fileFor(path)
	if !e.Live() || e.Kind != merkle.File {
		if err := os.Remove(file); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	if _, ok := x.stored(path, e.Content); ok {
		return nil
	}
	staged, ok := x.parse(path, e.Content)
	if !ok {
		return nil
	}
	return writeState(file, append(e.Content[:], staged[:]...))
}

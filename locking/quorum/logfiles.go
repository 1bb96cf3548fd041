package quorum

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"

	"resonate/pkg/fs/durable"
)

// This file replaces parts of the raft-wal library's file access, to make a commit faster and to work on Windows.
// store.go uses it.

// logFiles is the library's access to the log's files, with a cheaper flush. Each grant waits for that flush. A flush
// that changes a file's size, extents or times also waits for the file system's journal, and so for what other programs
// write. Therefore a new file is filled with zeros, and only its data is flushed.
type logFiles struct{ *fs.FS }

// Create implements types.VFS.
func (logFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := durable.OpenFile(filepath.Join(dir, name), os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	if err = fill(f, int64(size)); err == nil {
		err = errors.Join(f.Sync(), durable.SyncDir(dir))
	}
	if err != nil {
		return nil, errors.Join(err, f.Close(), os.Remove(f.Name()))
	}
	return logFile{f}, nil
}

// fill writes size zeros, one page at a time. After a larger write the kernel would cache the file in larger units, and
// write a whole unit for each entry.
func fill(f *os.File, size int64) (err error) {
	page := make([]byte, os.Getpagesize())
	for at := int64(0); at < size && err == nil; at += int64(len(page)) {
		_, err = f.WriteAt(page, at)
	}
	return err
}

// OpenWriter implements types.VFS.
func (logFiles) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := durable.OpenFile(filepath.Join(dir, name), os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	return logFile{f}, nil
}

// OpenReader implements types.VFS.
func (logFiles) OpenReader(dir, name string) (types.ReadableFile, error) {
	f, err := durable.OpenFile(filepath.Join(dir, name), os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	return f, nil
}

// Delete implements types.VFS. The library's own way to flush a directory fails on Windows.
func (logFiles) Delete(dir, name string) error {
	if err := durable.Remove(filepath.Join(dir, name)); err != nil {
		return err
	}
	return durable.SyncDir(dir)
}

// logMeta is the library's database for the votes and the list of the log's files.
type logMeta struct{ metadb.BoltMetaDB }

// Load implements types.MetaStore. The library's last step in creating the database is to flush its directory, which
// fails on Windows with the handle that it uses. In that case Load flushes the directory itself, and opens the database
// again.
func (m *logMeta) Load(dir string) (types.PersistentState, error) {
	state, err := m.BoltMetaDB.Load(dir)
	if failed, ok := errors.AsType[*os.PathError](err); !ok || failed.Op != "sync" || !errors.Is(err, os.ErrPermission) {
		return state, err
	}
	if err := durable.SyncDir(dir); err != nil {
		return state, err
	}
	return m.BoltMetaDB.Load(dir)
}

// A logFile is one file of the log. On Linux it has a Sync of its own.
type logFile struct{ *os.File }

package sftp

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"

	"github.com/pkg/sftp"

	"resonate/internal/store/backend"
)

const (
	writesInFlight = 64       // of 32 KiB each
	nearlyFull     = 16 << 20 // free bytes below which a failure is put down to that
	readOnlyFlag   = 1        // in the answer to statvfs@openssh.com
)

// statusKinds has the codes of later versions of the protocol, which some servers also send in version 3.
var statusKinds = map[uint32]error{
	12: backend.ErrReadOnly, // SSH_FX_WRITE_PROTECT
	14: backend.ErrFull,     // SSH_FX_NO_SPACE_ON_FILESYSTEM
	15: backend.ErrFull,     // SSH_FX_QUOTA_EXCEEDED
}

// files are the backend.Files in a directory of a server.
type files struct {
	client *sftp.Client
	dir    string
}

func (f files) use(create bool, use func(backend.Files) error) error {
	if create {
		err := f.Mkdir(".")
		if err == nil {
			err = f.SyncDir("..")
		}
		if info, statErr := f.client.Stat(f.dir); err != nil && (statErr != nil || !info.IsDir()) {
			return err
		}
	}
	return use(f)
}

func (f files) path(name string) string { return path.Join(f.dir, name) }

func (f files) Lstat(name string) (fs.FileInfo, error)     { return f.client.Lstat(f.path(name)) }
func (f files) ReadDir(name string) ([]fs.FileInfo, error) { return f.client.ReadDir(f.path(name)) }
func (f files) Mkdir(name string) error                    { return f.explain(f.client.Mkdir(f.path(name))) }
func (f files) Remove(name string) error                   { return f.explain(f.client.Remove(f.path(name))) }

// SyncDir flushes a directory if the server lets it be opened as a file, as OpenSSH does. SFTP has no other way.
func (f files) SyncDir(name string) error {
	dir, err := f.client.Open(f.path(name))
	if _, refused := errors.AsType[*sftp.StatusError](err); refused || os.IsPermission(err) || os.IsNotExist(err) {
		return nil
	} else if err != nil {
		return err
	}
	dir.Sync() // its error cannot be distinguished from that of a file system without this call
	return dir.Close()
}

func (f files) Read(name string, w io.Writer) error {
	file, err := f.client.Open(f.path(name))
	if err != nil {
		return err
	}
	defer file.Close()
	_, err = file.WriteTo(w)
	return err
}

func (f files) Write(name string, r io.Reader) error {
	file, err := f.client.OpenFile(f.path(name), os.O_WRONLY|os.O_CREATE|os.O_EXCL)
	if err != nil {
		return f.explain(err)
	}
	if _, err = file.ReadFromWithConcurrency(r, writesInFlight); err == nil {
		err = file.Sync()
	}
	if status, ok := errors.AsType[*sftp.StatusError](err); ok && status.FxCode() == sftp.ErrSSHFxOpUnsupported {
		err = nil // the server cannot flush
	}
	if closeErr := file.Close(); err == nil {
		err = closeErr
	}
	return f.explain(err)
}

func (f files) Rename(from, to string) error {
	from, to = f.path(from), f.path(to)
	if _, ok := f.client.HasExtension("posix-rename@openssh.com"); ok {
		return f.explain(f.client.PosixRename(from, to))
	}
	// The protocol's own rename does not replace. The file exists only if a Put is repeated.
	err := f.client.Rename(from, to)
	if err != nil && f.client.Remove(to) == nil {
		err = f.client.Rename(from, to)
	}
	return f.explain(err)
}

// explain finds the cause of a change that has failed. OpenSSH says only "Failure" for a full or read-only disk.
func (f files) explain(err error) error {
	status, ok := errors.AsType[*sftp.StatusError](err)
	if !ok {
		return err
	}
	words := backend.Quote(status.Error())
	if kind := statusKinds[status.Code]; kind != nil {
		return backend.Because(kind, words)
	}
	switch disk, err := f.client.StatVFS(f.dir); {
	case err != nil:
	case disk.Flag&readOnlyFlag != 0:
		return backend.Because(backend.ErrReadOnly, words)
	case disk.Blocks > 0 && disk.Bavail*disk.Frsize < nearlyFull || disk.Files > 0 && disk.Favail == 0:
		return backend.Because(backend.ErrFull, words)
	}
	return fmt.Errorf("the server refuses it: check the account's quota (%s)", words)
}

package backend

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"resonate/pkg/fs/durable"
	"resonate/pkg/sys/errkind"
)

// NewDirectory returns the backend for a directory of this machine. It keeps nothing open between calls, so the disk
// can be unmounted.
func NewDirectory(path string, m Meter) Backend { return OnVolume(directory(path), m) }

type directory string

func (d directory) Close() error { return nil }

func (d directory) Remove(context.Context) error { return syscall.Rmdir(string(d)) }

func (d directory) Use(_ context.Context, create bool, f func(Files) error) error {
	switch err := d.use(create, f); {
	case errkind.Is(err, syscall.ENOSPC, syscall.EDQUOT):
		return Because(ErrFull, err)
	case errkind.Is(err, syscall.EROFS):
		return Because(ErrReadOnly, err)
	case errkind.Is(err, syscall.EIO, syscall.ENODEV, syscall.ENXIO, syscall.ENOTCONN, syscall.ESTALE, syscall.EHOSTDOWN):
		return Because(ErrAway, err)
	case errors.Is(err, fs.ErrPermission):
		return cmp.Or(checkOwner(string(d)), err)
	default:
		return err
	}
}

func (d directory) use(create bool, f func(Files) error) error {
	if create {
		err := os.Mkdir(string(d), 0o777)
		if err == nil {
			err = syncDir(filepath.Dir(string(d)))
		}
		if info, statErr := os.Stat(string(d)); err != nil && (statErr != nil || !info.IsDir()) {
			return err
		}
	}
	// With a Root, a symbolic link in the store cannot lead out of it, and a call stays on one disk.
	root, err := os.OpenRoot(string(d))
	if err != nil {
		return err
	}
	defer root.Close()
	top, err := root.Stat(".")
	if err != nil {
		return err
	}
	return f(localFiles{root, top})
}

// localFiles are Files on this machine. New ones get the group and the modes of the store's directory, whatever the
// umask: the user may have another ID on the next machine that the disk is plugged into.
type localFiles struct {
	*os.Root
	top fs.FileInfo
}

func (l localFiles) Mkdir(name string) error {
	err := l.Root.Mkdir(name, 0o777)
	if err == nil {
		l.inherit(name, fs.ModePerm|fs.ModeSetgid)
	}
	return err
}

// inherit gives a new file the group and some mode bits of the store's directory, as far as the disk allows.
func (l localFiles) inherit(name string, bits fs.FileMode) {
	if group, ok := groupOf(l.top); ok {
		_ = l.Lchown(name, -1, group)
	}
	_ = l.Chmod(name, l.top.Mode()&bits)
}

func (l localFiles) SyncDir(name string) error { return syncDir(filepath.Join(l.Name(), name)) }

// syncDir flushes a directory, unless its file system has no such call, as some network file systems have not.
func syncDir(dir string) error {
	err := durable.SyncDir(dir)
	if errkind.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	return err
}

func (l localFiles) ReadDir(name string) ([]fs.FileInfo, error) {
	dir, err := l.Open(name + "/.") // fails for a named pipe, where Open would block
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	infos, err := dir.Readdir(MaxListing + 1)
	if err == io.EOF {
		err = nil
	}
	return infos, err
}

func (l localFiles) Read(name string, w io.Writer) error {
	f, err := l.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(w, f)
	return err
}

func (l localFiles) Write(name string, r io.Reader) error {
	f, err := l.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return err
	}
	l.inherit(name, 0o666)
	if _, err = io.Copy(f, r); err == nil {
		err = f.Sync()
	}
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	return err
}

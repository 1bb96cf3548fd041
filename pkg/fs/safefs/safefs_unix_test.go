//go:build unix

package safefs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"

	"golang.org/x/sys/unix"
)

var openers = []namedOpener{{"platform", openBeneath}, {"walk", walkBeneath}}

func TestOpen(t *testing.T) {
	dir := t.TempDir()
	write(t, dir+"/file", "x")
	must(t, os.Symlink(dir, dir+"/link"))

	for _, c := range []struct {
		name, path string
		want       error
	}{
		{"directory", dir, nil},
		{"through a link", dir + "/link", nil},
		{"file", dir + "/file", unix.ENOTDIR},
		{"absent", dir + "/absent", fs.ErrNotExist},
		{"no name", "", fs.ErrNotExist},
	} {
		r, err := Open(c.path)
		if !errors.Is(err, c.want) {
			t.Errorf("%s: Open error = %v, want %v", c.name, err, c.want)
		}
		if err != nil {
			continue
		}
		if got := r.Name(); got != c.path {
			t.Errorf("%s: Name = %q, want %q", c.name, got, c.path)
		}
		must(t, r.Close())
	}
}

func TestInPlace(t *testing.T) {
	dir := t.TempDir() + "/root"
	must(t, os.Mkdir(dir, 0o755))
	r := openTest(t, dir, openBeneath)
	must(t, r.InPlace())

	must(t, os.Rename(dir, dir+".moved"))
	wantError(t, "moved", r.InPlace(), errReplaced)
	must(t, os.Mkdir(dir, 0o755))
	wantError(t, "replaced", r.InPlace(), errReplaced)
	must(t, os.Remove(dir))
	must(t, os.Symlink(dir+".moved", dir))
	if err := r.InPlace(); err != nil {
		t.Errorf("reached through a link: error = %v, want nil", err)
	}
}

func TestLstat(t *testing.T) {
	eachOpener(t, func(t *testing.T, r *Root, dir string) {
		write(t, dir+"/a/b/file", "12345")
		must(t, os.Link(dir+"/a/b/file", dir+"/hard"))
		must(t, os.Symlink("file", dir+"/a/b/link"))
		must(t, unix.Mkfifo(dir+"/fifo", 0o600))
		must(t, unix.Chmod(dir+"/a/b/file", 0o4751))

		for _, c := range []struct {
			path string
			kind Kind
		}{{".", Dir}, {"a", Dir}, {"a/b", Dir}, {"a/b/file", File}, {"a/b/link", Symlink}, {"fifo", Other}} {
			got, err := r.Lstat(c.path)
			must(t, err)
			var st unix.Stat_t
			must(t, unix.Lstat(filepath.Join(dir, c.path), &st))
			want := Info{
				Kind: c.kind, Mode: uint32(st.Mode) & 0o7777, Size: st.Size, MTime: st.Mtim.Nano(), CTime: st.Ctim.Nano(),
				UID: st.Uid, GID: st.Gid, Inode: uint64(st.Ino), Device: uint64(st.Dev), Links: uint64(st.Nlink),
			}
			if got != want {
				t.Errorf("Lstat(%q) = %+v, want %+v, a %v", c.path, got, want, c.kind)
			}
		}
		got, err := r.Lstat("a/b/file")
		must(t, err)
		if got.Size != 5 || got.Mode != 0o4751 || got.Links != 2 {
			t.Errorf("Lstat = size %d mode %o links %d, want 5 4751 2", got.Size, got.Mode, got.Links)
		}
		root, err := r.Info()
		must(t, err)
		if dot, _ := r.Lstat("."); dot != root {
			t.Errorf("Info = %+v, want that of \".\", %+v", root, dot)
		}
		_, err = r.Lstat("a/absent/x")
		wantError(t, "absent", err, fs.ErrNotExist)
		_, err = r.Lstat("hard/x")
		wantError(t, "below a file", err, unix.ENOTDIR)
		if err != nil && !strings.Contains(err.Error(), "hard/x") {
			t.Errorf("error %q does not name the path", err)
		}
	})
}

func TestReadlink(t *testing.T) {
	eachOpener(t, func(t *testing.T, r *Root, dir string) {
		must(t, os.Mkdir(dir+"/d", 0o755))
		for _, target := range []string{"/etc/passwd", "../..", strings.Repeat("l", 256), strings.Repeat("long/", 600)} {
			must(t, r.Symlink("t", target, "d/link"))
			if got, err := r.Readlink("d/link"); err != nil || got != target {
				t.Errorf("Readlink = %q, %v, want %q", got, err, target)
			}
			wantError(t, "again", r.Symlink("t", target, "d/link"), fs.ErrExist)
			must(t, r.Remove("t", "d/link"))
		}
		_, err := r.Readlink("d")
		wantError(t, "a directory", err, unix.EINVAL)
	})
}

func TestOpenFile(t *testing.T) {
	eachOpener(t, func(t *testing.T, r *Root, dir string) {
		write(t, dir+"/a/file", "content")
		must(t, unix.Mkfifo(dir+"/fifo", 0o600))
		must(t, bindSocket(t, dir+"/socket"))

		f, err := r.OpenFile("a/file")
		must(t, err)
		defer f.Close()
		if got, err := io.ReadAll(f); err != nil || string(got) != "content" {
			t.Errorf("read %q, %v, want %q", got, err, "content")
		}
		if _, err := f.Write([]byte("x")); err == nil {
			t.Error("write to a file opened for reading: no error")
		}
		byName, err := r.Lstat("a/file")
		must(t, err)
		if got, err := Fstat(f); err != nil || got != byName {
			t.Errorf("Fstat = %+v, %v, want %+v", got, err, byName)
		}
		if flags, err := unix.FcntlInt(f.Fd(), unix.F_GETFL, 0); err != nil || flags&unix.O_NONBLOCK != 0 {
			t.Errorf("flags = %#x, %v, want blocking", flags, err)
		}
		for _, path := range []string{"fifo", "a", "socket"} {
			_, err := r.OpenFile(path)
			wantError(t, path, err, ErrNotRegular)
		}
		_, err = r.OpenFile("absent")
		wantError(t, "absent", err, fs.ErrNotExist)
	})
}

func TestReader(t *testing.T) {
	eachOpener(t, func(t *testing.T, r *Root, dir string) {
		write(t, dir+"/a/file", "content")
		must(t, unix.Mkfifo(dir+"/fifo", 0o600))
		f, err := r.Open("a/file")
		must(t, err)
		if err := iotest.TestReader(f, []byte("content")); err != nil {
			t.Error(err)
		}
		b := make([]byte, 10)
		if n, err := f.ReadAt(b, 3); n != 4 || err != io.EOF || string(b[:n]) != "tent" {
			t.Errorf("ReadAt = %q, %v, want the last four bytes and the end", b[:n], err)
		}
		byName, err := r.Lstat("a/file")
		must(t, err)
		if got, err := f.Stat(); err != nil || got != byName {
			t.Errorf("Stat = %+v, %v, want %+v", got, err, byName)
		}
		must(t, f.Close())
		if _, err := f.Read(b); err == nil || err == io.EOF {
			t.Errorf("read after Close: got %v, want an error", err)
		}
		for path, want := range map[string]error{"fifo": ErrNotRegular, "a": ErrNotRegular, "absent": fs.ErrNotExist} {
			_, err := r.Open(path)
			wantError(t, path, err, want)
		}
	})
}

func TestReopen(t *testing.T) {
	eachOpener(t, func(t *testing.T, r *Root, dir string) {
		write(t, dir+"/a/file", "content")
		must(t, unix.Mkfifo(dir+"/fifo", 0o600))
		must(t, bindSocket(t, dir+"/socket"))
		must(t, os.Symlink("a/file", dir+"/link"))
		must(t, os.Symlink("a", dir+"/dirlink"))
		f, err := r.Reopen("t", "a/file")
		must(t, err)
		defer f.Close()
		_, err = f.WriteAt([]byte("C"), 0)
		must(t, err)
		if got, err := io.ReadAll(f); err != nil || string(got) != "Content" {
			t.Errorf("read %q, %v, want %q", got, err, "Content")
		}
		for _, path := range []string{"fifo", "a", "socket"} {
			_, err := r.Reopen("t", path)
			wantError(t, path, err, ErrNotRegular)
		}
		for _, path := range []string{"link", "dirlink/file"} {
			_, err := r.Reopen("t", path)
			wantError(t, path, err, ErrOutside)
		}
		_, err = r.Reopen("t", "absent")
		wantError(t, "absent", err, fs.ErrNotExist)
	})
}

// bindSocket leaves a socket at path. Its address is relative, for it is bounded to about 100 bytes.
func bindSocket(t *testing.T, path string) error {
	t.Helper()
	t.Chdir(filepath.Dir(path))
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err != nil {
		return err
	}
	t.Cleanup(func() { unix.Close(fd) })
	return unix.Bind(fd, &unix.SockaddrUnix{Name: filepath.Base(path)})
}

func TestCreateAndMkdir(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o077))
	eachOpener(t, func(t *testing.T, r *Root, dir string) {
		useOwnGroup(t, dir)
		must(t, r.Mkdir("t", "d", 0o755))
		for _, perm := range []uint32{0o666, 0o4711, 0o400, 0, 0o2775} {
			f, err := r.Create("t", "d/file", perm)
			must(t, err)
			info, err := Fstat(f)
			if err != nil || info.Mode != perm || info.Kind != File {
				t.Errorf("Create(%o) made %v with mode %o, %v", perm, info.Kind, info.Mode, err)
			}
			if _, err := f.WriteAt([]byte("x"), 0); err != nil {
				t.Errorf("write to a file made with mode %o: %v", perm, err)
			}
			must(t, f.Close())
			_, err = r.Create("t", "d/file", perm)
			wantError(t, "Create again", err, fs.ErrExist)
			must(t, r.Remove("t", "d/file"))
		}
		for _, perm := range []uint32{0o777, 0o3770, 0} {
			must(t, r.Mkdir("t", "d/sub", perm))
			info, err := r.Lstat("d/sub")
			if err != nil || info.Mode != perm || info.Kind != Dir {
				t.Errorf("Mkdir(%o) made %v with mode %o, %v", perm, info.Kind, info.Mode, err)
			}
			wantError(t, "Mkdir again", r.Mkdir("t", "d/sub", perm), fs.ErrExist)
			must(t, r.RemoveDir("t", "d/sub"))
		}
	})
}

func TestMkdirAll(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o077))
	eachOpener(t, func(t *testing.T, r *Root, dir string) {
		must(t, r.Mkdir("t", "a", 0o700))
		for range 2 {
			must(t, r.MkdirAll("t", "a/b/c", 0o755))
		}
		must(t, r.MkdirAll("t", ".", 0o755))
		for path, want := range map[string]uint32{"a": 0o700, "a/b": 0o755, "a/b/c": 0o755} {
			if info, err := r.Lstat(path); err != nil || info.Mode != want || info.Kind != Dir {
				t.Errorf("%s: %v with mode %o, %v, want directory with mode %o", path, info.Kind, info.Mode, err, want)
			}
		}
		write(t, dir+"/a/file", "x")
		wantError(t, "onto a file", r.MkdirAll("t", "a/file", 0o755), unix.ENOTDIR)
		wantError(t, "below a file", r.MkdirAll("t", "a/file/x/y", 0o755), unix.ENOTDIR)
		must(t, os.Symlink("b", dir+"/a/link"))
		wantError(t, "onto a link", r.MkdirAll("t", "a/link", 0o755), ErrOutside)
		wantError(t, "below a link", r.MkdirAll("t", "a/link/x", 0o755), ErrOutside)
	})
}

func TestRemove(t *testing.T) {
	eachOpener(t, func(t *testing.T, r *Root, dir string) {
		write(t, dir+"/d/file", "x")
		must(t, os.Symlink("file", dir+"/d/link"))
		if err := r.Remove("t", "d"); err == nil {
			t.Error("Remove of a directory: no error")
		}
		wantError(t, "RemoveDir of a full directory", r.RemoveDir("t", "d"), unix.ENOTEMPTY)
		wantError(t, "RemoveDir of a file", r.RemoveDir("t", "d/file"), unix.ENOTDIR)
		must(t, r.Remove("t", "d/link"))
		wantContent(t, dir+"/d/file", "x")
		must(t, r.Remove("t", "d/file"))
		wantError(t, "Remove again", r.Remove("t", "d/file"), fs.ErrNotExist)
		must(t, r.RemoveDir("t", "d"))
		if entries, err := r.ReadDir("."); err != nil || len(entries) != 0 {
			t.Errorf("left: %v, %v", entries, err)
		}
	})
}

func TestVolume(t *testing.T) {
	r := openTest(t, t.TempDir(), openBeneath)
	must(t, r.SyncFS())
	var st unix.Statfs_t
	must(t, unix.Statfs(r.Name(), &st))
	if free, err := r.Free(); err != nil || free == 0 || free > uint64(st.Blocks)*uint64(st.Bsize) {
		t.Errorf("Free = %d, %v, want more than 0 and at most %d blocks", free, err, st.Blocks)
	}
}

func TestStatDir(t *testing.T) {
	eachOpener(t, func(t *testing.T, r *Root, dir string) {
		write(t, filepath.Join(dir, "d/f"), "four")
		must(t, os.Mkdir(filepath.Join(dir, "d/e"), 0o750))
		must(t, os.Symlink("f", filepath.Join(dir, "d/l")))
		stats, err := r.StatDir("d")
		must(t, err)
		got := make(map[string]Info)
		for _, s := range stats {
			if s.Err != nil {
				t.Errorf("%s: %v", s.Name, s.Err)
			}
			want, err := r.Lstat("d/" + s.Name)
			must(t, err)
			if s.Info != want {
				t.Errorf("%s: got %+v, want %+v", s.Name, s.Info, want)
			}
			got[s.Name] = s.Info
		}
		if len(got) != 3 || got["f"].Size != 4 || got["e"].Kind != Dir || got["l"].Kind != Symlink {
			t.Errorf("got %+v, want the three names in d", got)
		}
		if _, err := r.StatDir("none"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("StatDir of nothing: got %v, want fs.ErrNotExist", err)
		}
	})
}

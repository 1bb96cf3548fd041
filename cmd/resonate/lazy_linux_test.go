package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// besideFull starts a full daemon on a folder, and a lazy one on an empty folder beside it. It returns once both agree.
func besideFull(t *testing.T, fill func(dir string), args ...string) (c *cluster, full, lazy *daemon) {
	t.Helper()
	if _, err := os.Stat("/dev/fuse"); err != nil || os.Geteuid() != 0 {
		level.Unable(t, "needs root and /dev/fuse")
	}
	c = newCluster(t)
	if *daySize > 1<<30 { // it does not fit into memory
		var err error
		if c.root, err = os.MkdirTemp("", "day"); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { os.RemoveAll(c.root) })
	}
	full = c.add("full")
	fill(full.dir)
	full.start()
	lazy = c.add("lazy", full)
	lazy.args = append([]string{"-mount", "auto", "-lazy"}, args...)
	lazy.startMounted()
	c.settled()
	return c, full, lazy
}

// mustShow fails the test unless directories come to be equal.
func (c *cluster) mustShow(dirs ...string) {
	c.t.Helper()
	c.until(time.Minute, func() error {
		_, differences, err := compareFolders(context.Background(), dirs)
		if err == nil && len(differences) > 0 {
			err = fmt.Errorf("they differ:\n%s", strings.Join(differences[:min(len(differences), 20)], "\n"))
		}
		return err
	})
}

// contents are the files in a plain folder, below dir, and how many bytes they have.
func contents(t testing.TB, dir string) (files int, bytes int64) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d os.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.Name() == ".resonate" {
			return filepath.SkipDir
		}
		if info, err := d.Info(); err == nil && info.Mode().IsRegular() {
			files, bytes = files+1, bytes+info.Size()
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return files, bytes
}

// putFiles writes some files.
func putFiles(t testing.TB, dir string, files map[string]string) {
	t.Helper()
	for name, content := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o640); err != nil {
			t.Fatal(err)
		}
	}
}

// TestLazyReadsWhatIsElsewhere checks that the mount lists all files at once, and the folder has only those that were
// read.
func TestLazyReadsWhatIsElsewhere(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	long := strings.Repeat("\x00", 20<<20) + strings.Repeat("a long file\n", 1<<18)
	c, full, lazy := besideFull(t, func(dir string) { putFiles(t, dir, map[string]string{"a": "one", "d/b": "two", "d/e/long": long}) })
	if n, _ := contents(t, lazy.dir); n != 0 {
		t.Errorf("%d files came though nobody has read them", n)
	}
	want, err := os.Stat(filepath.Join(full.dir, "d/e/long"))
	if err != nil {
		t.Fatal(err)
	}
	got, err := os.Stat(filepath.Join(lazy.mount(), "d/e/long"))
	if err != nil || got.Size() != want.Size() || !got.ModTime().Equal(want.ModTime()) || got.Mode() != want.Mode() {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
	if n, _ := contents(t, lazy.dir); n != 0 {
		t.Errorf("%d files came though they were only looked at", n)
	}
	for _, row := range []struct{ do, want string }{{"", "elsewhere"}, {"pin", "pinned"}, {"unpin", "here"}} {
		if row.do != "" {
			cmd := lazy.command(row.do, "a")
			cmd.Dir = lazy.mount()
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%s: %v: %s", row.do, err, out)
			}
		}
		c.until(time.Minute, func() error {
			state := make([]byte, 100)
			n, err := unix.Getxattr(filepath.Join(lazy.mount(), "a"), "user.resonate.state", state)
			if err == nil && string(state[:n]) != row.want {
				err = fmt.Errorf("after %q a is %q, want %q", row.do, state[:n], row.want)
			}
			return err
		})
	}
	if got, err := os.ReadFile(filepath.Join(lazy.mount(), "d/b")); string(got) != "two" {
		safety.Errorf(t, "got %q, %v", got, err)
	}
	if n, _ := contents(t, lazy.dir); n != 2 {
		t.Errorf("%d files are here, want the one that was read, and the one that was pinned", n)
	}
	if got, err := os.ReadFile(filepath.Join(lazy.mount(), "d/e/long")); string(got) != long { // which begins with a hole
		safety.Errorf(t, "got %d bytes, %v; want %d", len(got), err, len(long))
	}
	c.mustShow(full.dir, lazy.mount())
	if s := mustStatus(t, lazy).OnDemand; s == nil || s.Here != 3 || s.HereBytes != int64(len(long))+6 {
		t.Errorf("status: got %+v, want all three files here", s)
	}

	lazy.stop()
	lazy.args = nil
	lazy.start()
	c.mustAgree()
}

// TestLazyChangesWhatIsElsewhere changes files in the mount whose content is on the other machine.
func TestLazyChangesWhatIsElsewhere(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	files := map[string]string{}
	for _, name := range []string{"renamed", "deleted", "over", "appended", "cut", "mode", "dir/a", "dir/sub/b", "gone/a", "gone/sub/b", "gone/sub/c", "gone/d", "stays", "old/x", "apart/linked", "document", "emptied"} {
		files[name] = "content of " + name
	}
	c, full, lazy := besideFull(t, func(dir string) { putFiles(t, dir, files) })
	at := func(name string) string { return filepath.Join(lazy.mount(), name) }
	add := func(name string, flags int, text string) error {
		f, err := os.OpenFile(at(name), flags, 0)
		if err != nil {
			return err
		}
		_, err = f.WriteString(text)
		return errors.Join(err, f.Close())
	}
	for _, step := range []struct {
		name   string
		do     func() error
		want   error
		moved  map[string]string // from the new name to the old
		gone   []string
		holds  map[string]string
		brings int // how many files come for that
	}{
		{name: "rename", do: func() error { return os.Rename(at("renamed"), at("new name")) }, moved: map[string]string{"new name": "renamed"}},
		{name: "delete", do: func() error { return os.Remove(at("deleted")) }, gone: []string{"deleted"}},
		{name: "rename a directory", do: func() error { return os.Rename(at("dir"), at("other")) }, moved: map[string]string{"other/a": "dir/a", "other/sub/b": "dir/sub/b"}},
		{name: "remove a directory that is not empty", do: func() error { return os.Remove(at("old")) }, want: unix.ENOTEMPTY},
		{name: "delete a directory", do: func() error { return os.RemoveAll(at("gone")) }, gone: []string{"gone/a", "gone/sub/b", "gone/sub/c", "gone/d"}},
		{name: "append", do: func() error { return add("appended", os.O_WRONLY|os.O_APPEND, ", and more") }, holds: map[string]string{"appended": "content of appended, and more"}, brings: 1},
		{name: "write again", do: func() error { return add("cut", os.O_WRONLY|os.O_TRUNC, "new") }, holds: map[string]string{"cut": "new"}, brings: 1},
		{name: "cut to nothing", do: func() error { return os.Truncate(at("emptied"), 0) }, holds: map[string]string{"emptied": ""}, brings: 1},
		{name: "save as editors do", do: func() error {
			return errors.Join(os.WriteFile(at("over~"), []byte("edited"), 0o640), os.Rename(at("over~"), at("over")))
		}, holds: map[string]string{"over": "edited"}, brings: 1},
		{name: "save as LibreOffice does", do: func() error { return saveAsOffice(at("document"), "edited") }, holds: map[string]string{"document": "edited"}, brings: 1},
		{name: "change the mode", do: func() error { return os.Chmod(at("mode"), 0o600) }},
		{name: "change the mtime", do: func() error { return os.Chtimes(at("mode"), time.Time{}, time.Unix(1e9, 5)) }},
		// In a directory of its own: a third download in this one would start read-ahead.
		{name: "link", do: func() error { return os.Link(at("apart/linked"), at("link")) }, holds: map[string]string{"link": files["apart/linked"]}, brings: 2},
	} {
		before, _ := contents(t, lazy.dir)
		if err := step.do(); !errors.Is(err, step.want) {
			t.Errorf("%s: got %v, want %v", step.name, err, step.want)
		}
		for to, from := range step.moved {
			files[to] = files[from]
			delete(files, from)
		}
		for _, name := range step.gone {
			delete(files, name)
		}
		maps.Copy(files, step.holds)
		for name, content := range files { // at once
			if info, err := os.Stat(at(name)); err != nil || info.Size() != int64(len(content)) {
				safety.Errorf(t, "after %s: %s: %v, want %d bytes", step.name, name, err, len(content))
			}
		}
		if after, _ := contents(t, lazy.dir); after-before != step.brings {
			t.Errorf("%s: %d files came, want %d", step.name, after-before, step.brings)
		}
	}
	c.settled()
	for name, content := range files {
		if got, err := os.ReadFile(filepath.Join(full.dir, name)); string(got) != content {
			safety.Errorf(t, "%s at the other machine: got %q, %v; want %q", name, got, err, content)
		}
	}
	if n, _ := contents(t, full.dir); n != len(files) {
		t.Errorf("the other machine has %d files, want %d", n, len(files))
	}
	c.mustShow(full.dir, lazy.mount())
}

// saveAsOffice saves a document with the system calls of LibreOffice 7.4.
func saveAsOffice(path, text string) error {
	dir, name := filepath.Split(path)
	used, temp := dir+".~lock."+name+"#", dir+"lu8841fg3zq.tmp"
	with := func(path string, flags int, f func(*os.File) error) error {
		file, err := os.OpenFile(path, os.O_RDWR|flags, 0o600)
		if err != nil {
			return err
		}
		err = unix.FcntlFlock(file.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK})
		return errors.Join(err, f(file), file.Close())
	}
	write := func(text string) func(*os.File) error {
		return func(f *os.File) error {
			_, err := f.WriteAt([]byte(text), 0)
			return errors.Join(err, f.Sync())
		}
	}
	for _, step := range []func() error{
		func() error { return with(used, os.O_CREATE|os.O_EXCL, write("who edits it")) },
		func() error {
			return with(temp, os.O_CREATE|os.O_EXCL, func(f *os.File) error {
				return errors.Join(with(path, 0, func(*os.File) error { return nil }), write(text)(f))
			})
		},
		func() error { return os.Rename(temp, path) },
		func() error { return os.Chown(path, -1, os.Getgid()) },
		func() error { return os.Chmod(path, 0o644) },
		func() error { return with(path, 0, (*os.File).Sync) },
		func() error { return os.Remove(used) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// TestLazyKilledAtEachStep kills a lazy daemon at each step by which a file makes room, and by which a directory is
// renamed that is not all here.
func TestLazyKilledAtEachStep(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	for _, label := range []string{"evict.intent", "evict.move", "evict.remove", "ondemand.move", "publish.move"} {
		t.Run(label, func(t *testing.T) {
			t.Parallel()
			files := map[string]string{}
			for i := range 30 {
				files[fmt.Sprintf("d/f%d", i)] = strings.Repeat(fmt.Sprintf("%04d", i), 1024)
			}
			c, full, lazy := besideFull(t, func(dir string) { putFiles(t, dir, files) }, "-cache-size", "40KiB")
			lazy.stop()
			mounts := lazy.logged("Mounted at")
			lazy.start(envFault + "=" + label + ":1:kill")
			c.until(time.Minute, func() error { // until then go-fuse has a file of the mount open, and to be killed so may take for ever
				if lazy.logged("Mounted at") == mounts && !dead(lazy) {
					return errors.New("not mounted")
				}
				return nil
			})
			dir := "d"
			c.until(time.Minute, func() error {
				if !strings.HasPrefix(label, "evict") {
					_ = os.Rename(filepath.Join(lazy.mount(), "d"), filepath.Join(lazy.mount(), "e"))
				}
				for name := range files {
					if _, err := os.ReadFile(filepath.Join(lazy.mount(), name)); err != nil && !dead(lazy) {
						return err
					}
				}
				if !dead(lazy) {
					return errors.New("it lives")
				}
				return nil
			})
			lazy.kill() // its remains
			lazy.startMounted()
			c.settled()
			if _, err := os.Stat(filepath.Join(full.dir, "e")); err == nil {
				dir = "e"
			}
			for name, content := range files {
				if got, err := os.ReadFile(filepath.Join(full.dir, dir, filepath.Base(name))); string(got) != content {
					safety.Errorf(t, "%s at the full peer: %d bytes, %v", name, len(got), err)
				}
			}
			if n, _ := contents(t, full.dir); n != len(files) {
				t.Errorf("the full peer has %d files, want %d", n, len(files))
			}
			c.mustShow(full.dir, lazy.mount())
		})
	}
}

// dead reports whether a daemon has exited by itself.
func dead(d *daemon) bool {
	select {
	case <-d.ended:
		return true
	default:
		return false
	}
}

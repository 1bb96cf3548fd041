package safefs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/windows"

	"resonate/pkg/fs/winfs"
)

func TestFileInUse(t *testing.T) {
	for name, op := range map[string]func(r *Root, path string) error{
		"move":   func(r *Root, path string) error { return r.Move("t", path, "to") },
		"swap":   func(r *Root, path string) error { return r.Exchange("t", "new", path) },
		"remove": func(r *Root, path string) error { return r.Remove("t", path) },
		"sync":   func(r *Root, path string) error { return r.Sync(path) },
		"open": func(r *Root, path string) error {
			f, err := r.Open(path)
			if err == nil {
				f.Close()
			}
			return err
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, dir := rootWith(t, "new", name)
			release := holdOpen(t, dir+"/"+name, windows.GENERIC_READ, 0)
			if err := op(r, name); !errors.Is(err, ErrInUse) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
				t.Errorf("%s: got %v, want only ErrInUse", name, err)
			}
			lstat(t, r, name)
			time.Sleep(time.Hour) // so that the failure is forgotten
			time.AfterFunc(1900*time.Millisecond, release)
			must(t, op(r, name))
		})
	}
}

func TestWriters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, dir := rootWith(t, "new", "f")
		f, err := r.Open("f")
		must(t, err)
		defer f.Close()
		for _, c := range []struct {
			access, share  uint32
			writing, inUse bool
		}{
			{windows.GENERIC_READ, winfs.ShareAll, false, false},
			{windows.GENERIC_READ, windows.FILE_SHARE_READ, false, true},
			{windows.GENERIC_WRITE, winfs.ShareAll, true, true},
		} {
			release := holdOpen(t, dir+"/f", c.access, c.share)
			writing, err := r.BusyWriting("f")
			must(t, err)
			if busy, certain := r.Writers(f); writing != c.writing || busy != c.writing || !certain || r.InUse("f") != c.inUse {
				t.Errorf("%+v: BusyWriting = %v, Writers = %v, %v, InUse = %v", c, writing, busy, certain, r.InUse("f"))
			}
			if c.inUse {
				wantError(t, "Exchange", r.Exchange("t", "new", "f"), ErrInUse)
			}
			release()
		}
		wantContent(t, dir+"/f", "f")
	})
}

func TestLockedBytes(t *testing.T) {
	replace(t, &takeOplock, func(int) oplock { return nil })
	replace(t, &readFile, func(windows.Handle, []byte, *uint32, *windows.Overlapped) error { return windows.ERROR_LOCK_VIOLATION })
	synctest.Test(t, func(t *testing.T) {
		r, _ := rootWith(t, "database")
		f, err := r.Open("database")
		must(t, err)
		defer f.Close()
		wantError(t, "Read", errorOf(io.ReadAll(f)), ErrInUse)
	})
}

func TestOwnHandlesShareEverything(t *testing.T) {
	r, dir := rootWith(t, "f")
	reader, err := r.Open("f")
	must(t, err)
	defer reader.Close()
	file, err := r.OpenFile("f")
	must(t, err)
	defer file.Close()
	write(t, dir+"/f", "saved in place")
	must(t, errors.Join(os.Rename(dir+"/f", dir+"/backup"), os.Remove(dir+"/backup")))
}

// A fakeOplock breaks when it is cancelled.
type fakeOplock struct {
	once           sync.Once
	broken, closed chan struct{}
}

func (o *fakeOplock) wait()   { <-o.broken }
func (o *fakeOplock) cancel() { o.once.Do(func() { close(o.broken) }) }
func (o *fakeOplock) close()  { close(o.closed) }

func TestReaderYields(t *testing.T) {
	var last *fakeOplock
	replace(t, &takeOplock, func(int) oplock {
		last = &fakeOplock{broken: make(chan struct{}), closed: make(chan struct{})}
		return last
	})
	r, dir := rootWith(t, "content", "other")
	openExclusively := func() {
		last.cancel()
		<-last.closed
		holdOpen(t, dir+"/content", windows.GENERIC_WRITE, 0)()
	}
	f, err := r.Open("content")
	must(t, err)
	must(t, errorOf(io.ReadFull(f, make([]byte, 3))))
	openExclusively()
	if rest, err := io.ReadAll(f); string(rest) != "tent" || err != nil {
		t.Errorf("after yielding, read %q, %v, want the rest", rest, err)
	}
	openExclusively()
	must(t, os.Rename(dir+"/other", dir+"/content"))
	wantError(t, "after a replacing rename", errorOf(f.ReadAt(make([]byte, 1), 0)), ErrOtherInode)
	must(t, f.Close())

	f, err = r.Open("content")
	must(t, err)
	must(t, f.Close())
	openExclusively()
}

func TestRealOplock(t *testing.T) {
	r, dir := rootWith(t, "f")
	f, err := r.Open("f")
	must(t, err)
	defer f.Close()
	f.mu.Lock()
	granted := f.oplock != nil
	f.mu.Unlock()
	if granted { // never under Wine
		holdOpen(t, dir+"/f", windows.GENERIC_WRITE, 0)()
	}
	if got, err := io.ReadAll(f); string(got) != "f" || err != nil {
		t.Errorf("read %q, %v", got, err)
	}
}

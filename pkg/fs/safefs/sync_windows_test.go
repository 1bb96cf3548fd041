package safefs

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/windows"
)

// countFlushes returns a function that lists the files which Windows has flushed since its last call, as they were
// then.
func countFlushes(t *testing.T) func() []Info {
	var mu sync.Mutex
	var flushed []Info
	actual := flushBuffers
	replace(t, &flushBuffers, func(fd int) error {
		err := actual(fd)
		if info, _ := fstat(fd); err == nil {
			mu.Lock()
			defer mu.Unlock()
			flushed = append(flushed, info)
		}
		return err
	})
	return func() (all []Info) {
		all, flushed = flushed, nil
		return all
	}
}

func TestEveryPathIsFlushed(t *testing.T) {
	var paths []string
	for i := range fewPaths + 1 {
		paths = append(paths, fmt.Sprint("d/", i))
	}
	r, _ := rootWith(t, paths...)
	flushed := countFlushes(t)
	must(t, errors.Join(r.SyncEach(paths[:3])...))
	must(t, r.SyncDir("d"))
	if n := len(flushed()); n != 4 {
		t.Errorf("%d flushes, want 3 files and a directory", n)
	}
	inodes, err := r.SyncAndIdentify(slices.Values(paths))
	if n := len(flushed()); err != nil || n != len(paths)+2 || len(inodes) != len(paths) {
		t.Errorf("%d flushes, %v; want %d files and 2 directories", n, err, len(paths))
	}
	wantError(t, "SyncFS", r.SyncFS(), errors.ErrUnsupported)
}

func TestFlushComesBeforeReadOnly(t *testing.T) {
	r, _ := rootWith(t, "chmod")
	flushed := countFlushes(t)
	must(t, r.Chmod("t", "chmod", 0o444))
	must(t, errorOf(r.WriteFile("t", "small", []byte("small"), 0o444, 0)))
	f, err := r.Create("t", "large", 0o600)
	must(t, err)
	must(t, errors.Join(errorOf(f.WriteString("large")), fchmodMTime(f, 0o444, 0), f.Close()))
	must(t, errors.Join(r.SyncEach([]string{"chmod", "small", "large"})...))
	got := flushed()
	if len(got) != 3 || slices.ContainsFunc(got, func(i Info) bool { return i.Mode != 0o644 || i.Size != 5 }) {
		t.Errorf("flushed %+v, want three complete files that were still writable", got)
	}
}

func TestSyncSkipsWhatItCannotWrite(t *testing.T) {
	r, dir := rootWith(t, "held", "free", "read-only")
	must(t, r.Chmod("t", "read-only", 0o444))
	holdOpen(t, dir+"/held", windows.GENERIC_READ, windows.FILE_SHARE_READ)
	flushed := countFlushes(t)
	inodes, err := r.SyncAndIdentify(slices.Values([]string{"held", "free", "aux.c", "none"}))
	if n := len(flushed()); err != nil || n != 2 || len(inodes) != 3 {
		t.Errorf("got %v, %v and %d flushes, want three inodes, and flushes of free and the root", inodes, err, n)
	}
}

func TestFlushErrors(t *testing.T) {
	r, _ := rootWith(t, "d/f")
	replace(t, &flushBuffers, func(int) error { return syscall.EACCES })
	must(t, errors.Join(r.SyncDir("d"), r.Sync("d")))
	wantError(t, "a refusal for a file", r.Sync("d/f"), syscall.EACCES)
	replace(t, &flushBuffers, func(int) error { return windows.ERROR_IO_DEVICE })
	wantError(t, "SyncDir", r.SyncDir("d"), windows.ERROR_IO_DEVICE)
	wantError(t, "SyncPaths", r.SyncPaths(slices.Values([]string{"d/f"})), windows.ERROR_IO_DEVICE)
}

func TestFlushHoldsAnOplock(t *testing.T) {
	r, _ := rootWith(t, "f")
	o := &fakeOplock{broken: make(chan struct{}), closed: make(chan struct{})}
	replace(t, &takeOplock, func(int) oplock { return o })
	must(t, r.Sync("f"))
	select {
	case <-o.closed:
	default:
		t.Error("the oplock was not taken and released")
	}
}

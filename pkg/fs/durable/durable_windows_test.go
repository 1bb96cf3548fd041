package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/windows"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantContent(t *testing.T, path, want string) {
	t.Helper()
	if got, err := ReadFile(path); err != nil || string(got) != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

func TestWaitsForAScanner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "f")
		scan := func(d time.Duration) {
			h, err := windows.CreateFile(windows.StringToUTF16Ptr(path), windows.GENERIC_READ, 0, nil, windows.OPEN_EXISTING, 0, 0)
			must(t, err)
			time.AfterFunc(d, func() { windows.CloseHandle(h) })
		}
		must(t, ReplaceFile(path, []byte("old")))
		scan(1900 * time.Millisecond)
		must(t, ReplaceFile(path, []byte("new")))
		scan(3 * time.Second)
		if ReplaceFile(path, []byte("newer")) == nil {
			t.Error("a file that stays in use was replaced")
		}
		time.Sleep(time.Hour)
		scan(time.Second)
		wantContent(t, path, "new")
		scan(time.Second)
		must(t, Remove(path))
		must(t, os.Remove(filepath.Dir(path))) // nothing is left in it
	})
}

func TestReplacesReadOnlyFileAtLongPath(t *testing.T) {
	dir := filepath.Join(t.TempDir(), strings.Repeat("0123456789/", 30))
	path := filepath.Join(dir, "f")
	must(t, errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(path, nil, 0o400), ReplaceFile(path, []byte("new"))))
	wantContent(t, path, "new")
}

func TestOpenFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	for _, c := range []struct {
		flag       int
		text, want string
	}{
		{os.O_WRONLY | os.O_CREATE | os.O_EXCL, "abc", "abc"}, {os.O_WRONLY | os.O_APPEND, "d", "abcd"},
		{os.O_RDWR | os.O_CREATE, "A", "Abcd"}, {os.O_WRONLY | os.O_TRUNC, "e", "e"},
	} {
		f, err := OpenFile(path, c.flag, 0o600)
		must(t, err)
		_, err = f.WriteString(c.text)
		must(t, errors.Join(err, f.Sync(), Rename(path, path+".old"), Rename(path+".old", path), f.Close()))
		wantContent(t, path, c.want)
	}
	if _, err := OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600); !errors.Is(err, fs.ErrExist) {
		t.Errorf("got %v, want that it exists", err)
	}
}

func TestSyncDirFlushes(t *testing.T) {
	var results []error
	flushBuffers = func(h windows.Handle) error {
		results = append(results, windows.FlushFileBuffers(h))
		return windows.ERROR_ACCESS_DENIED
	}
	defer func() { flushBuffers = windows.FlushFileBuffers }()
	dir := t.TempDir()
	if err := SyncDir(dir); err != nil || len(results) != 1 || results[0] != nil {
		t.Errorf("got %v after the flushes %v, want one flush, and no error for a refusal", err, results)
	}
	if err := SyncDir(dir + "/none"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v, want that it does not exist", err)
	}
}

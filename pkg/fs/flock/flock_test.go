package flock

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
)

func TestLockExcludesOthersUntilClosed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	open := func() *os.File {
		f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { f.Close() })
		return f
	}
	first, second := open(), open()
	if err := Try(first); err != nil {
		t.Fatal(err)
	}
	if err := Try(second); !errors.Is(err, ErrLocked) {
		t.Errorf("second lock: %v, want ErrLocked", err)
	}
	if _, err := second.WriteString("pid"); err != nil {
		t.Errorf("write to a locked file: %v", err)
	}
	first.Close()
	if err := Try(second); err != nil {
		t.Errorf("lock after the holder has closed: %v", err)
	}
}

func TestDirWaitsForALimitedTime(t *testing.T) {
	dir := t.TempDir()
	if _, err := Dir(filepath.Join(dir, "missing")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("lock of a missing directory: %v", err)
	}
	synctest.Test(t, func(t *testing.T) {
		held, err := Dir(dir)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := Dir(dir); !errors.Is(err, ErrLocked) {
			t.Errorf("second lock: %v, want ErrLocked", err)
		}
		go held.Close()
		next, err := Dir(dir)
		if err != nil {
			t.Fatal(err)
		}
		next.Close()
	})
}

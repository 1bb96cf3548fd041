//go:build !386 && !arm

package fusefs

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"resonate/internal/test/level"
)

// An ignoringLazyFolder ignores all new names, and needs longer for each lock than a request may block its directory.
type ignoringLazyFolder struct {
	lazyFolder
	fetch func() error
}

func (c *ignoringLazyFolder) Acquire(_ context.Context, claim Claim) (PathLock, error) {
	if claim.Brief > 0 {
		return nil, ErrArriving
	}
	return localHold{}, nil
}

func (c *ignoringLazyFolder) WouldIgnore(string, string) bool     { return true }
func (c *ignoringLazyFolder) Fetch(context.Context, string) error { return c.fetch() }

func TestRenameWaitsForLockAndContentWithoutBlocking(t *testing.T) {
	level.E2E(t)
	m, store, dir := mounted(t, fakeFolder{})
	must(t, m.Close())
	remote, listed := new(ignoringLazyFolder), make(chan error, 1)
	remote.size.Store(1)
	remote.fetch = func() error {
		go func() {
			_, err := os.ReadDir(dir)
			listed <- err
		}()
		select {
		case <-listed:
		case <-time.After(20 * time.Second):
			t.Error("the directory cannot be listed during the download")
		}
		defer remote.size.Store(0)
		return os.WriteFile(filepath.Join(store, "f"), []byte("x"), 0o644)
	}
	mountedWith(t, Options{Dir: dir, BackingDir: store, Folder: remote, Lazy: true, WriteWait: time.Hour, NameWait: time.Hour})
	must(t, os.Rename(filepath.Join(dir, "f"), filepath.Join(dir, "ignored")))
}

//go:build !386 && !arm

package fusefs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"resonate/internal/test/level"
)

// A competitor makes what the mount is about to make.
type competitor struct {
	fakeFolder
	store atomic.Value // a string
}

func (r *competitor) Acquire(_ context.Context, c Claim) (PathLock, error) {
	return localHold{}, os.Symlink("theirs", filepath.Join(r.store.Load().(string), c.Paths[0]))
}

// TestCompetingCreateIsSeen has somebody else make a file in the folder just before the mount does. Of what that makes,
// the kernel learns by the answer alone.
func TestCompetingCreateIsSeen(t *testing.T) {
	level.E2E(t)
	var r competitor
	_, store, dir := mounted(t, &r)
	r.store.Store(store)
	for i := range 30 {
		name := fmt.Sprint("f", i%2)
		here, there := filepath.Join(dir, name), filepath.Join(store, name)
		if _, err := os.Lstat(here); !errors.Is(err, fs.ErrNotExist) { // the kernel keeps that it is not there
			t.Fatal(err)
		}
		must(t, lists(dir, 0)) // as it does that
		if f, err := os.OpenFile(here, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644); !errors.Is(err, fs.ErrExist) {
			t.Fatalf("made %v, %v, want that it is there", f, err)
		}
		until(t, func() error { return lists(dir, 1) })
		must(t, os.Remove(there))
		until(t, func() error { return lists(dir, 0) })
	}
}

// lists tells whether there are so many names in a directory.
func lists(dir string, want int) error {
	got, err := os.ReadDir(dir)
	if err == nil && len(got) != want {
		err = fmt.Errorf("%v is there, want %d names", got, want)
	}
	return err
}

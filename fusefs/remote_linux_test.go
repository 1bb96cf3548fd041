//go:build !386 && !arm

package fusefs

import (
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"resonate/internal/test/level"
)

// A lazyFolder has one file, f, unless its size is 0.
type lazyFolder struct {
	fakeFolder
	size atomic.Int64
}

func (c *lazyFolder) RemoteAt(path string) *RemoteFile {
	if size := c.size.Load(); path == "f" && size > 0 {
		return &RemoteFile{Mode: 0o644, Size: size}
	}
	return nil
}

func (c *lazyFolder) RemoteIn(string) []string { return nil }

// TestMountFollowsAFileThroughEvictionAndDownload has a file be here, then elsewhere, changed there, gone, and here
// again. Of what is here the kernel keeps what it knows; nobody tells it of what happens elsewhere.
func TestMountFollowsAFileThroughEvictionAndDownload(t *testing.T) {
	level.E2E(t)
	m, store, dir := mounted(t, fakeFolder{}) // which skips, or tells what is lacking
	must(t, m.Close())
	remote := new(lazyFolder)
	mountedWith(t, Options{Dir: dir, BackingDir: store, Folder: remote, Lazy: true, WriteWait: time.Hour, NameWait: time.Hour})
	shows := func(want int64) {
		t.Helper()
		until(t, func() error {
			st, err := os.Stat(filepath.Join(dir, "f"))
			switch {
			case want == 0 && os.IsNotExist(err):
				return nil
			case err != nil:
				return err
			case st.Size() != want:
				return fmt.Errorf("got %d bytes, want %d", st.Size(), want)
			}
			return nil
		})
	}
	for range 3 {
		must(t, os.WriteFile(filepath.Join(store, "f"), make([]byte, 10), 0o644))
		shows(10)
		remote.size.Store(20)
		must(t, os.Remove(filepath.Join(store, "f")))
		shows(20)
		remote.size.Store(30)
		shows(30)
		remote.size.Store(0)
		shows(0)
		remote.size.Store(40)
		shows(40)
	}
}

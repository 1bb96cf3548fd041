//go:build unix

package quorum

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// The disk space of a new log.
func TestALogIsSmall(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		n := newNet(t, "a")
		a := n.cluster("a")
		propose(t, a, "one")
		var files, blocks int64
		filepath.WalkDir(a.dir, func(path string, d fs.DirEntry, err error) error {
			if info, e := os.Lstat(path); err == nil && e == nil {
				files += info.Size()
				blocks += info.Sys().(*syscall.Stat_t).Blocks * 512
				t.Logf("%s: %d bytes", path[len(a.dir):], info.Size())
			}
			return nil
		})
		t.Logf("%d bytes in files, %d on disk", files, blocks)
		if blocks > 4<<20 {
			t.Errorf("a new log takes %d bytes of the disk", blocks)
		}
	})
}

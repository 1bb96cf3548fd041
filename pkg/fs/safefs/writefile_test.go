//go:build unix

package safefs

import (
	"errors"
	"io/fs"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

// TestWriteFile compares what WriteFile makes, and tells, with what was wanted, under a umask that forbids most of it.
func TestWriteFile(t *testing.T) {
	dir := t.TempDir()
	r := openTest(t, dir, openBeneath)
	old := unix.Umask(0o077)
	defer unix.Umask(old)
	const mtime int64 = 1_000_000_000_123_456_000 // whole microseconds: Darwin keeps no more
	for name, mode := range map[string]uint32{"usual": 0o644, "read-only": 0o444, "nobody's": 0, "everybody's": 0o1777} {
		info, err := r.WriteFile("test", name, []byte(name), mode, mtime)
		must(t, err)
		if there, err := r.Lstat(name); err != nil || there != info || info.Mode != mode || info.MTime != mtime || info.Size != int64(len(name)) {
			t.Errorf("%s: made %+v, reported %+v, %v, want mode %o and mtime %d", name, there, info, err, mode, mtime)
		}
		must(t, os.Chmod(dir+"/"+name, 0o600))
		if got, err := os.ReadFile(dir + "/" + name); string(got) != name || err != nil {
			t.Errorf("%s: content = %q, %v", name, got, err)
		}
		if _, err := r.WriteFile("test", name, nil, mode, mtime); !errors.Is(err, fs.ErrExist) {
			t.Errorf("%s once more: error = %v, want fs.ErrExist", name, err)
		}
	}
}

//go:build !386 && !arm

package fusefs

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// peerEdits puts an edit of the file f into the store as the folder does. The peer has made it at some time.
func peerEdits(t *testing.T, m *Mount, content []byte, made time.Time) {
	t.Helper()
	must(t, os.WriteFile(filepath.Join(m.o.BackingDir, "temp"), content, 0o644))
	done := m.EditMade("f", "temp", made, made)
	err := os.Rename(filepath.Join(m.o.BackingDir, "temp"), filepath.Join(m.o.BackingDir, "f"))
	done(err == nil)
	must(t, err)
}

func wantRest(t *testing.T, who string, r io.Reader, want []byte) {
	t.Helper()
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, want) {
		safety.Errorf(t, "%s: got %d bytes that begin with %.8q, %v; want %d that begin with %.8q", who, len(got), got, err, len(want), want)
	}
}

func inodeOf(t *testing.T, f *os.File) uint64 {
	t.Helper()
	info, err := f.Stat()
	must(t, err)
	return info.Sys().(*syscall.Stat_t).Ino
}

// TestReaderNeverGetsPartsOfTwoVersions has a program in the middle of a file when a peer's edit arrives.
func TestReaderNeverGetsPartsOfTwoVersions(t *testing.T) {
	level.E2E(t)
	for _, size := range []int{3000, 4 << 20} {
		old, other := bytes.Repeat([]byte("o"), size), bytes.Repeat([]byte("n"), size+100)
		appended := append(bytes.Clone(old), "more"...)
		for name, c := range map[string]struct {
			age        time.Duration // of the edit when the program opens the file
			edit, want []byte
			then       func(*testing.T, *Mount, *os.File)
		}{
			"opened after the edit":        {age: time.Second, edit: other, want: old},
			"opened after a shorter edit":  {age: time.Second, edit: other[:size/2], want: old},
			"opened after an append":       {age: time.Second, edit: appended, want: appended},
			"opened before the edit":       {age: -time.Second, edit: other, want: other},
			"opened right before the edit": {age: -clockError / 2, edit: other, want: other},
			"locks the file": {age: time.Second, edit: other, want: other, then: func(t *testing.T, _ *Mount, f *os.File) {
				must(t, unix.Flock(int(f.Fd()), unix.LOCK_SH))
			}},
			"meets a later edit": {age: time.Second, edit: other[:size], want: other, then: func(t *testing.T, m *Mount, _ *os.File) {
				peerEdits(t, m, other, time.Now().Add(time.Second))
				m.Settle(t.Context())
			}},
		} {
			t.Run(name, func(t *testing.T) {
				m, store, dir := mounted(t, fakeFolder{})
				must(t, os.WriteFile(filepath.Join(store, "f"), old, 0o644))
				made := time.Now()
				reader, err := os.Open(filepath.Join(dir, "f"))
				must(t, err)
				defer reader.Close()
				if c.age < 0 {
					made = time.Now()
				}
				_, err = io.ReadFull(reader, make([]byte, size/4))
				must(t, err)
				peerEdits(t, m, c.edit, made.Add(-c.age))

				next, err := os.Open(filepath.Join(dir, "f"))
				must(t, err)
				defer next.Close()
				wantRest(t, "the next reader", next, c.edit)
				if got, want := inodeOf(t, next), inodeOf(t, reader); got != want {
					t.Errorf("the inode number is %d, want %d as before", got, want)
				}
				if m.Settle(t.Context()); c.then != nil {
					c.then(t, m, reader)
				}
				wantRest(t, "the first reader", reader, c.want[size/4:])
			})
		}
	}
}

// TestOpenRightAfterAnEditSeesTheNewSize opens a file before the kernel has been notified of its new size.
func TestOpenRightAfterAnEditSeesTheNewSize(t *testing.T) {
	level.E2E(t)
	m, store, dir := mounted(t, fakeFolder{})
	must(t, os.WriteFile(filepath.Join(store, "f"), nil, 0o644))
	for i := range 500 {
		want := bytes.Repeat([]byte{'a' + byte(i%26)}, 1+i*997%3000)
		peerEdits(t, m, want, time.Now())
		if got, err := os.ReadFile(filepath.Join(dir, "f")); err != nil || !bytes.Equal(got, want) {
			safety.Fatalf(t, "edit %d: got %d bytes, %v; want %d", i, len(got), err, len(want))
		}
	}
}

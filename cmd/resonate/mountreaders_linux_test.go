package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// awaitStored waits until a file in the plain folder has a content.
func (d *daemon) awaitStored(name, want string) {
	d.c.t.Helper()
	d.c.until(time.Minute, func() error {
		if got, err := os.ReadFile(filepath.Join(d.dir, name)); err != nil || string(got) != want {
			return errors.Join(fmt.Errorf("%s of %s holds %.40q, want %.40q", name, d.name, got, want), err)
		}
		return nil
	})
}

// TestMountReadsWholeVersions reads a file on one machine right after each save on the other.
func TestMountReadsWholeVersions(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c, a, b := mountedPair(t)
	a.mustPrint("", ": >f")
	c.mustAgree()
	versions := map[string]bool{"": true}
	for i := range mountTimes(50, 300, 5000) {
		text := bytes.Repeat(fmt.Appendf(nil, "version %07d\n", i), 1+i*37%200)
		versions[string(text)] = true
		if err := os.WriteFile(filepath.Join(a.mount(), "f"), text, 0o644); err != nil {
			t.Fatal(err)
		}
		for seen, begun := []byte(nil), time.Now(); !bytes.Equal(seen, text); {
			if time.Since(begun) > time.Minute {
				t.Fatalf("save %d does not arrive", i)
			}
			var err error
			if seen, err = os.ReadFile(filepath.Join(b.mount(), "f")); err != nil || !versions[string(seen)] {
				safety.Fatalf(t, "after save %d: got %q, %v, which nobody wrote", i, seen, err)
			}
		}
	}
}

// TestMountRedirection has a shell write over a file in steps. The other files show that the peer is up to date.
func TestMountRedirection(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c, a, b := mountedPair(t)
	writer := a.shell(t)
	writer.must("", "echo old >f; echo old >log")
	c.mustAgree()
	for i, step := range []string{"exec 7>f", "/bin/echo first >&7"} {
		writer.must("", fmt.Sprintf("%s; echo %d >step", step, i))
		b.awaitStored("step", fmt.Sprintln(i))
		if got, err := os.ReadFile(filepath.Join(b.mount(), "f")); string(got) != "old\n" {
			safety.Errorf(t, "after %q the peer has %q, %v, want the old version", step, got, err)
		}
	}
	writer.must("", "echo second >&7; exec 7>&-; exec 8>log; echo line >&8")
	b.awaitStored("f", "first\nsecond\n")
	writer.must("", ": >f")
	b.awaitStored("f", "")
	b.awaitStored("log", "line\n")
}

// TestMountLockFileOfAShell opens a new lock file on two machines as shell scripts do.
func TestMountLockFileOfAShell(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	c, a, b := mountedPair(t)
	first, second := a.shell(t), b.shell(t)
	first.must("", "exec 9>job.lock; flock 9; echo 123456 >&9")
	second.must("refused", "(flock -n 9 || echo refused) 9>job.lock")
	b.awaitStored("job.lock", "123456\n")
	second.must("", "exec 9>job.lock; (flock 9; echo 7 >&9) & exec 9>&-")
	first.must("123456", "cat job.lock; exec 9>&-")
	second.must("", "wait")
	c.mustAgree()
	a.awaitStored("job.lock", "7\n")
}

// TestLazyReaderSeesEdits keeps files open that a peer edits in place: one that is larger than the cache, and one that
// fits.
func TestLazyReaderSeesEdits(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	sizes := map[string]int64{"streamed": 12 << 20, "fits": 2 << 20}
	c, full, lazy := besideFull(t, func(dir string) {
		for name, size := range sizes {
			putNoise(t, filepath.Join(dir, name), 1, size)
		}
	}, "-cache-size", "5MB")
	for name, size := range sizes {
		reader := openInMount(t, lazy, name)
		if _, err := reader.Seek(-10, io.SeekEnd); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadAll(reader); err != nil {
			t.Fatal(err)
		}
		writer, err := os.OpenFile(filepath.Join(full.dir, name), os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		for i := range int64(3) {
			c.settled()
			line := fmt.Sprintln("line", i)
			if _, err := writer.WriteAt([]byte(line), size+i*int64(len(line))); err != nil {
				t.Fatal(err)
			}
			var got []byte
			c.until(30*time.Second, func() error {
				more, err := io.ReadAll(reader)
				if got = append(got, more...); err != nil || string(got) != line {
					return errors.Join(fmt.Errorf("%s: got %q, want %q", name, got, line), err)
				}
				return nil
			})
		}
		_, err = writer.WriteAt([]byte("head"), 0)
		err = errors.Join(err, writer.Close())
		c.settled()
		head := make([]byte, 4)
		err = errors.Join(err, unix.Flock(int(reader.Fd()), unix.LOCK_SH))
		if _, readErr := reader.ReadAt(head, 0); err != nil || readErr != nil || string(head) != "head" {
			safety.Errorf(t, "%s begins with %q, %v, %v, want the edit", name, head, err, readErr)
		}
	}
}

// TestLazyPeerKnowsAfterFsync has a lazy node as the writer's only peer.
func TestLazyPeerKnowsAfterFsync(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	c := mounted(t, "full")
	full := c.daemons[0]
	lazy := c.add("lazy", full)
	lazy.args = []string{"-mount", "auto", "-lazy"}
	lazy.startMounted()
	c.settled()
	for i := range mountTimes(20, 100, 1000) {
		name, text := fmt.Sprint("f", i%50), fmt.Sprint("version ", i)
		f, err := os.Create(filepath.Join(full.mount(), name))
		if err != nil {
			t.Fatal(err)
		}
		_, err = f.WriteString(text)
		err = errors.Join(err, f.Sync())
		got, readErr := os.ReadFile(filepath.Join(lazy.mount(), name))
		if err = errors.Join(err, readErr, f.Close()); err != nil || string(got) != text {
			safety.Fatalf(t, "got %q, %v, want %q", got, err, text)
		}
	}
}

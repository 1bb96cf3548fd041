package safefs

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/test/level"
	"resonate/pkg/sys/kernel"
)

func TestReadOnly(t *testing.T) {
	level.E2E(t)
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", unix.MS_RDONLY, ""); err != nil {
		level.Unable(t, "mounting needs root: "+err.Error())
	}
	t.Cleanup(func() { must(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	r := openTest(t, dir, openBeneath)
	wantError(t, "Mkdir", r.Mkdir("t", "d", 0o755), unix.EROFS)
}

// TestRaceWithLink has a directory and a link to outside change places all the time while every operation goes through
// that name. What is outside has the same names, so an operation that got there would show.
func TestRaceWithLink(t *testing.T) {
	eachOpener(t, func(t *testing.T, r *Root, dir string) {
		const rounds = 300
		outside := t.TempDir()
		for _, d := range []string{outside, dir + "/d"} {
			for _, name := range []string{"file", "move", "sub/file"} {
				write(t, d+"/"+name, "inside")
			}
			for i := range rounds {
				write(t, fmt.Sprint(d, "/gone", i), "")
			}
			must(t, os.Mkdir(d+"/empty", 0o755))
		}
		write(t, outside+"/file", "secret: longer")
		write(t, outside+"/only-outside", "secret")
		must(t, os.Symlink(outside, dir+"/l"))
		before := snapshot(t, outside)

		var stop atomic.Bool
		var swapper sync.WaitGroup
		swapper.Go(func() {
			for !stop.Load() {
				if err := swapWithLink(r, dir); err != nil {
					t.Error(err)
					return
				}
			}
		})
		var ok, refused int
		deadline := time.Now().Add(10 * time.Second)
		for i := 0; i < rounds || (ok == 0 || refused == 0) && time.Now().Before(deadline); i++ {
			for _, err := range raceRound(t, r, i) {
				if err == nil {
					ok++
				} else if errors.Is(err, ErrOutside) {
					refused++
				}
			}
		}
		stop.Store(true)
		swapper.Wait()
		if ok == 0 || refused == 0 {
			t.Errorf("%d operations done, %d refused: there was no race", ok, refused)
		}
		if after := snapshot(t, outside); !maps.Equal(after, before) {
			t.Errorf("something outside was changed: %v, was %v", after, before)
		}
	})
}

// swapWithLink swaps d and l. Without renameat2, d is absent for a moment, in which MkdirAll may create another.
func swapWithLink(r *Root, dir string) error {
	if err := kernel.Renameat2(r.fd, "d", r.fd, "l", unix.RENAME_EXCHANGE); err != unix.EINVAL {
		return err
	}
	if err := unix.Renameat(r.fd, "d", r.fd, "aside"); err != nil {
		return err
	}
	for {
		switch err := unix.Renameat(r.fd, "l", r.fd, "d"); err {
		case nil:
			return unix.Renameat(r.fd, "aside", r.fd, "l")
		case unix.EISDIR, unix.ENOTEMPTY, unix.EEXIST:
			_ = os.RemoveAll(dir + "/d") // the next round tries again
		default:
			return err
		}
	}
}

// raceRound does each operation once, and looks at what those that read have seen.
func raceRound(t *testing.T, r *Root, i int) []error {
	t.Helper()
	info, errStat := r.Lstat("d/file")
	if errStat == nil && info.Size != int64(len("inside")) {
		t.Errorf("Lstat saw the file outside: %+v", info)
	}
	f, errOpen := r.OpenFile("d/file")
	if errOpen == nil {
		if b, err := io.ReadAll(f); err != nil || string(b) != "inside" {
			t.Errorf("read %q, %v, want %q", b, err, "inside")
		}
		f.Close()
	}
	entries, errDir := r.ReadDir("d")
	for _, e := range entries {
		if e.Name == "only-outside" {
			t.Error("ReadDir listed the directory outside")
		}
	}
	f, errCreate := r.Create("t", fmt.Sprint("d/new", i), 0o644)
	if errCreate == nil {
		f.Close()
	}
	return []error{
		errStat, errOpen, errDir, errCreate,
		r.Move("t", "d/move", "moved"),
		r.Move("t", "moved", "d/move"),
		r.Exchange("t", "d/file", "d/sub/file"),
		r.Remove("t", fmt.Sprint("d/gone", i)),
		r.RemoveDir("t", "d/empty"),
		r.Mkdir("t", "d/empty", 0o700),
		r.MkdirAll("t", "d/x/y", 0o755),
		r.RemoveDir("t", "d/x/y"),
		r.Symlink("t", "x", fmt.Sprint("d/link", i)),
		r.Chmod("t", "d/file", 0o600),
		r.SetMTime("t", "d/file", int64(i)),
	}
}

// TestEmulatedMoveLosesNothing has somebody put other files in the place of the one that is being moved.
func TestEmulatedMoveLosesNothing(t *testing.T) {
	const files = 1500
	dir := t.TempDir()
	r := openTest(t, dir, openBeneath)
	write(t, dir+"/from", "first")
	for i := range files {
		write(t, fmt.Sprint(dir, "/p", i), fmt.Sprint(i))
	}
	var done atomic.Bool
	var person sync.WaitGroup
	person.Go(func() {
		defer done.Store(true)
		for i := range files {
			p := nameInDir{fd: r.fd, name: fmt.Sprint("p", i)}
			from := nameInDir{fd: r.fd, name: "from"}
			if errors.Is(unix.Renameat2(p.fd, p.name, from.fd, from.name, unix.RENAME_EXCHANGE), unix.ENOENT) {
				// This fails if it is there again, and p stays.
				_ = unix.Renameat2(p.fd, p.name, from.fd, from.name, unix.RENAME_NOREPLACE)
			}
		}
	})
	for i := 0; !done.Load(); i++ {
		err := r.on2("t", "from", fmt.Sprint("out", i), r.moveByLink)
		if err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.EEXIST) {
			t.Error(err)
		}
	}
	person.Wait()

	entries, err := os.ReadDir(dir)
	must(t, err)
	found := map[string]bool{}
	for _, e := range entries {
		b, err := os.ReadFile(dir + "/" + e.Name())
		must(t, err)
		found[string(b)] = true
	}
	if len(found) != files+1 {
		t.Errorf("%d contents are left of %d", len(found), files+1)
	}
}

package history

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
)

// watchAccess returns a function that returns the directories at and below some in which something was read or written
// since its last call. A listing counts as a read.
func watchAccess(t *testing.T, tops ...string) (accessed func() []string) {
	fd, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { unix.Close(fd) })
	names := make(map[uint32]string)
	for _, top := range tops {
		err := filepath.WalkDir(top, func(dir string, e fs.DirEntry, err error) error {
			if err != nil || !e.IsDir() {
				return err
			}
			watch, err := unix.InotifyAddWatch(fd, dir, unix.IN_ACCESS|unix.IN_MODIFY|unix.IN_CREATE|unix.IN_DELETE)
			names[uint32(watch)] = filepath.Base(dir)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	accessed = func() (dirs []string) {
		buf := make([]byte, 1<<20)
		n, _ := unix.Read(fd, buf)
		for events := buf[:max(n, 0)]; len(events) > 0; {
			watch, mask, length := binary.NativeEndian.Uint32(events), binary.NativeEndian.Uint32(events[4:]), binary.NativeEndian.Uint32(events[12:])
			if ofSubdirectory := mask&unix.IN_ISDIR != 0 && length > 0; !ofSubdirectory {
				dirs = append(dirs, names[watch])
			}
			events = events[unix.SizeofInotifyEvent+length:]
		}
		slices.Sort(dirs)
		return slices.Compact(dirs)
	}
	accessed()
	return accessed
}

func TestPrunerReadsOnlyWhatItConcerns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := slog.New(slog.DiscardHandler)
		o := folder.Options{Dir: t.TempDir(), StateHome: t.TempDir(), Log: log}
		run := func(work func(*folder.Folder, *Pruner)) {
			fo, err := folder.Claim(o)
			if err != nil {
				t.Fatal(err)
			}
			defer fo.Close()
			h, err := historydir.Open(fo, log)
			if err != nil {
				t.Fatal(err)
			}
			defer h.Close()
			ctx, stop := context.WithCancel(t.Context())
			k := NewPruner(fo, h, Bounds{Age: 30 * day, Size: 1 << 30, Reserve: 1 << 30}, log)
			k.space = func() (free, capacity historydir.Space, err error) { // other files have taken the reserve
				return historydir.Space{Bytes: 1 << 20}, historydir.Space{Bytes: 1 << 40}, nil
			}
			go k.Run(ctx)
			synctest.Wait()
			work(fo, k)
			stop()
			synctest.Wait()
		}
		run(func(_ *folder.Folder, k *Pruner) {
			for i := range 20 {
				kept := historydir.KeptPath(fmt.Sprintf("d%d/f", i), time.Now().Add(-time.Duration(i)*day))
				if err := errors.Join(k.history.PrepareKept(kept, "f"), os.WriteFile(filepath.Join(o.Dir, kept), nil, 0o600)); err != nil {
					t.Fatal(err)
				}
			}
		})
		run(func(*folder.Folder, *Pruner) {}) // it finds those
		accessed := watchAccess(t, filepath.Join(o.Dir, folder.HistoryDir))
		run(func(fo *folder.Folder, k *Pruner) {
			want := func(when string, versions int, dirs ...string) {
				t.Helper()
				if size, got := k.Size(), accessed(); size == nil || size.Versions != versions || !slices.Equal(got, dirs) {
					t.Errorf("%s: got %+v, with access to %q; want %d versions, with access to %q", when, size, got, versions, dirs)
				}
			}
			want("a start", 20)
			inState := watchAccess(t, fo.State, filepath.Join(o.Dir, folder.TmpDir))
			time.Sleep(10 * day)
			if got := inState(); len(got) > 0 {
				t.Errorf("at rest: got access to %q, want none", got)
			}
			want("at rest", 20)
			temp := fo.TempName()
			if err := errors.Join(os.WriteFile(filepath.Join(o.Dir, temp), nil, 0o600), k.history.Keep(temp, "d3/g")); err != nil {
				t.Fatal(err)
			}
			want("a new version", 21, "d3~dir")
			time.Sleep(day + time.Hour)
			want("an expired version", 20, "d19~dir", "history")
		})
	})
}

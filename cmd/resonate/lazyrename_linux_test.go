package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/control"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// TestLazyRenamesAsOnADisk renames files that are not downloaded: over others, to ignored names, and with a pin.
func TestLazyRenamesAsOnADisk(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	files := map[string]string{".resonateignore": "*.bak\n"}
	for _, name := range []string{"thesis", "music/a", "inbox/a", "new/album/a", "old/album/b", "one", "two", "saved", "trip/a", "tar"} {
		files[name] = name
	}
	c, full, lazy := besideFull(t, func(dir string) { putFiles(t, dir, files) })
	lazy.mustPrint("tar", "tar --sparse -c tar 2>/dev/null | tar -xO")
	lazy.mustPrint("thesis music/a", "mv thesis thesis.bak; mv music music.bak; echo $(cat thesis.bak) $(cat music.bak/a)")
	lazy.mustPrint("a", "mkdir 2025; mv -T inbox 2025; test ! -e inbox && ls 2025")
	lazy.mustPrint("a b", "! mv new/album old/ 2>/dev/null && echo $(ls new/album) $(ls old/album)")
	lazy.mustPrint("elsewhere", "mv one two; test -e '"+filepath.Join(lazy.dir, "two")+"' || echo elsewhere")
	if _, err := control.Pin(t.Context(), lazy.client, []string{"trip"}); err != nil {
		t.Fatal(err)
	}
	c.settled()
	lazy.mustPrint("", "mv trip journey")
	c.settled()
	if pins, err := control.ListPins(t.Context(), lazy.client); err != nil || len(pins) != 1 || pins[0] != "journey" {
		t.Errorf("pinned are %q (%v), want journey", pins, err)
	}
	c.settled()
	lazy.mustPrint("one inbox/a", "echo $(cat two) $(cat 2025/a)")
	full.kill()
	lazy.mustPrint("edited", "echo edited > saved~; mv saved~ saved; cat saved")
	full.start()
	c.settled()
	lazy.mustPrint("saved edited", "cd '"+full.dir+"'; echo saved* $(cat saved)")
}

// TestLazyRenamesOntoTakenNames replaces and exchanges files and directories, and does the same in a local directory.
// Files named "here" are downloaded before. Offline no others can be.
func TestLazyRenamesOntoTakenNames(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	rows := []struct {
		from, to string
		flags    uint
	}{
		{"remote", "here", 0}, {"remote", "remote2", 0}, {"here", "remote", 0}, {"remote", "fresh", 0}, {"fresh", "remote", 0}, {"remote", "link", 0},
		{"dir", "empty", 0}, {"dir", "dir2", 0}, {"dir", "heredir", 0}, {"remote", "remote2", unix.RENAME_NOREPLACE},
		{"remote", "remote2", unix.RENAME_EXCHANGE}, {"remote", "here", unix.RENAME_EXCHANGE}, {"fresh", "remote", unix.RENAME_EXCHANGE},
		{"dir", "dir2", unix.RENAME_EXCHANGE}, {"heredir", "dir", unix.RENAME_EXCHANGE}, {"remote", "dir", unix.RENAME_EXCHANGE},
		{"dir", "here", unix.RENAME_EXCHANGE},
	}
	fill := func(root string) { // all files of a row have the same size and mtime
		for i := range rows {
			dir, files := filepath.Join(root, fmt.Sprint(i)), map[string]string{}
			for _, name := range []string{"remote", "remote2", "here", "dir/remote", "dir/sub/remote", "dir2/remote", "heredir/here"} {
				files[name] = fmt.Sprintf("%2d %20s", i, name)
			}
			putFiles(t, dir, files)
			err := errors.Join(os.Mkdir(dir+"/empty", 0o755), os.Symlink("nowhere", dir+"/link"))
			for name := range files {
				err = errors.Join(err, unix.Utimes(filepath.Join(dir, name), []unix.Timeval{{Sec: 1e9}, {Sec: 1e9}}))
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, state := range []string{"online", "offline"} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			local := t.TempDir()
			fill(local)
			c, full, lazy := besideFull(t, fill)
			for i, row := range rows {
				if strings.Contains(row.from+row.to, "here") {
					lazy.mustPrint("", fmt.Sprintf("cat %d/here %[1]d/heredir/here >/dev/null", i))
				}
			}
			if state == "offline" {
				full.kill()
			}
			for i, row := range rows {
				var errs [2]error
				for side, root := range []string{lazy.mount(), local} {
					dir := filepath.Join(root, fmt.Sprint(i))
					putFiles(t, dir, map[string]string{"fresh": fmt.Sprint("fresh here ", i)})
					errs[side] = unix.Renameat2(unix.AT_FDCWD, dir+"/"+row.from, unix.AT_FDCWD, dir+"/"+row.to, row.flags)
				}
				if errs[0] != errs[1] {
					t.Errorf("%v: got %v, want %v", row, errs[0], errs[1])
				}
			}
			if state == "offline" {
				lazy.kill()
				lazy.startMounted()
				full.start()
			}
			c.settled()
			want, _ := treeIn(local)
			if got, err := treeIn(full.dir); err != nil || !slices.Equal(got, want) {
				safety.Errorf(t, "the peer has %q (%v), and lacks %q", without(got, want), err, without(want, got))
			}
			want, _ = namesIn(local)
			if got, err := namesIn(lazy.mount()); err != nil || !slices.Equal(got, want) {
				safety.Errorf(t, "the mount has %q (%v), and lacks %q", without(got, want), err, without(want, got))
			}
		})
	}
}

// without returns the lines of a that are not in b.
func without(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(line string) bool { return slices.Contains(b, line) })
}

// TestLazyRenameToIgnoredName needs the contents, also through a cache that is too small for them.
func TestLazyRenameToIgnoredName(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	c, full, lazy := besideFull(t, func(dir string) {
		putFiles(t, dir, map[string]string{".resonateignore": "*.bak\n", "d/a": "one", "d/sub/b": "two", "f": "three", "rules": "*.o\n"})
	}, "-cache-size", "1")
	rename := func(from, to string, flags uint, want error) {
		t.Helper()
		if err := unix.Renameat2(unix.AT_FDCWD, lazy.mount()+"/"+from, unix.AT_FDCWD, lazy.mount()+"/"+to, flags); err != want {
			t.Fatalf("rename %s to %s: got %v, want %v", from, to, err, want)
		}
	}
	lazy.mustPrint("", "echo old > f.bak; mkdir d.bak e")
	full.kill()
	c.expectIncidents("cannot be downloaded")
	rename("d", "d.bak", 0, unix.EIO)
	rename("f.bak", "f", unix.RENAME_EXCHANGE, unix.EIO)
	lazy.mustPrint("old d/a d/sub", "test -d d.bak; echo $(cat f.bak) d/*")
	full.start()
	c.settled()
	rename("d", "d.bak", 0, nil)
	rename("f.bak", "f", unix.RENAME_EXCHANGE, nil)
	rename("rules", "e/.resonateignore", 0, nil)
	c.settled()
	lazy.mustPrint("onetwothree*.o\nold", "cd '"+lazy.dir+"'; cat d.bak/a d.bak/sub/b f.bak e/.resonateignore '"+full.dir+"/f'")
}

// TestLazyFailedRenameKeepsTarget has one step of a rename fail.
func TestLazyFailedRenameKeepsTarget(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	for _, row := range []struct {
		fault, from, to string
		flags           uint
	}{
		{"ondemand.over:1", "here", "remote", 0},
		{"ondemand.move:1", "dir", "empty", 0},
		{"ondemand.move:2", "dir", "other", unix.RENAME_EXCHANGE},
		{"ondemand.move:3", "dir", "other", unix.RENAME_EXCHANGE},
	} {
		t.Run(row.fault, func(t *testing.T) {
			t.Parallel()
			c, full, lazy := besideFull(t, func(dir string) {
				putFiles(t, dir, map[string]string{"here": "one", "remote": "two", "dir/a": "three", "other/b": "four"})
			})
			lazy.mustPrint("one", "mkdir -m 750 empty; cat here")
			c.settled()
			want, _ := treeIn(full.dir)
			lazy.stop()
			c.expectIncidents("fault asked for")
			mounts := lazy.logged("Mounted at")
			lazy.start(envFault + "=" + row.fault + ":EIO")
			c.until(time.Minute, func() error {
				if lazy.logged("Mounted at") == mounts {
					return errors.New("not mounted")
				}
				return nil
			})
			c.settled()
			if unix.Renameat2(unix.AT_FDCWD, lazy.mount()+"/"+row.from, unix.AT_FDCWD, lazy.mount()+"/"+row.to, row.flags) == nil {
				t.Fatal("the rename has succeeded")
			}
			c.settled()
			for _, view := range []string{full.dir, lazy.mount()} {
				if got, err := treeIn(view); err != nil || !slices.Equal(got, want) {
					safety.Errorf(t, "%s has %q (%v), want %q", view, got, err, want)
				}
			}
		})
	}
}

// TestLazyOpenFileFollowsPeersRename has a peer rename an open file over one that is not downloaded.
func TestLazyOpenFileFollowsPeersRename(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	c, full, lazy := besideFull(t, func(dir string) { putFiles(t, dir, map[string]string{"open": "one", "remote": "other"}) })
	f, err := os.OpenFile(filepath.Join(lazy.mount(), "open"), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := os.Rename(filepath.Join(full.dir, "open"), filepath.Join(full.dir, "remote")); err != nil {
		t.Fatal(err)
	}
	c.settled()
	_, err = f.WriteString(" more")
	if err := errors.Join(err, f.Sync()); err != nil {
		t.Fatal(err)
	}
	c.settled()
	lazy.mustPrint("remote one more", "cd '"+full.dir+"'; echo * $(cat remote)")
}

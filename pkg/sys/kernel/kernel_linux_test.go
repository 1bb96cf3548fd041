package kernel

import (
	"os"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestStatxByStat(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/file", []byte("text"), 0o640); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("file", dir+"/link"); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{dir, dir + "/file", dir + "/link", "/dev/null"} {
		const flags = unix.AT_SYMLINK_NOFOLLOW | unix.AT_STATX_DONT_SYNC
		var got, st unix.Statx_t
		if err := Statx(unix.AT_FDCWD, path, flags, unix.STATX_BASIC_STATS, &st); err != nil {
			t.Fatal(err)
		}
		want := unix.Statx_t{
			Mask: unix.STATX_BASIC_STATS, Mode: st.Mode, Nlink: st.Nlink, Uid: st.Uid, Gid: st.Gid, Ino: st.Ino, Size: st.Size,
			Blocks: st.Blocks, Blksize: st.Blksize, Atime: st.Atime, Mtime: st.Mtime, Ctime: st.Ctime,
			Dev_major: st.Dev_major, Dev_minor: st.Dev_minor, Rdev_major: st.Rdev_major, Rdev_minor: st.Rdev_minor,
		}
		if err := statxByStat(unix.AT_FDCWD, path, flags, &got); err != nil || got != want {
			t.Errorf("%s: got %+v, %v, want %+v", path, got, err, want)
		}
	}
}

func TestIsBefore(t *testing.T) {
	for release, want := range map[string]bool{
		"3.10.108": true, "4.19.0-27-arm64": true, "5.7": true, "5.8.0": false, "5.10.55+": false, "6.1.0-rpi7": false, "": false,
	} {
		if got := isBefore(release, 5, 8); got != want {
			t.Errorf("isBefore(%q, 5, 8) = %v, want %v", release, got, want)
		}
	}
}

func TestOldReleaseIsNotProbed(t *testing.T) {
	if g := probe("4.4.302+"); !g.openat2 || !g.syncErrors || g.shortTimes != (strconv.IntSize == 32) {
		t.Errorf("Linux 4.4 lacks %+v, want openat2, syncErrors, and on 32 bits shortTimes", g)
	}
}

func TestMissing(t *testing.T) {
	for want, g := range map[string]gaps{
		"openat2": {openat2: true}, "renameat2": {renameat2: true}, "statx": {statx: true},
		"syncfs": {syncErrors: true}, "2038": {shortTimes: true},
	} {
		if got := g.missing(); len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("%+v: got %q, want one line about %s", g, got, want)
		}
	}
}

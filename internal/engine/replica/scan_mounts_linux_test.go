package replica

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"resonate/internal/test/level"
	"resonate/pkg/fs/safefs"
)

// Another file system is mounted in the folder, before the start and later, and is then unmounted.
func TestMountedFileSystemIsNotSyncedAndDeletesNothing(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	a, b := newNode(t, "a", tree{"d/f": "f"}), startNode(t, "b", nil)
	mount := func(dir string) {
		t.Helper()
		if err := unix.Mount("test", a.path(dir), "tmpfs", 0, "size=1m"); err != nil {
			skip(t, "no mounts here: %v", err)
		}
		t.Cleanup(func() { unix.Unmount(a.path(dir), unix.MNT_DETACH) })
	}
	if err := os.MkdirAll(a.path("usb"), 0o755); err != nil {
		t.Fatal(err)
	}
	mount("usb")
	a.write("usb/g", "g")
	a.start()
	connect(a, b)
	holds(t, tree{"d/f": "f"}, b)
	until(t, "the user is notified", func() bool { return a.problemAt("usb") != "" })
	a.write("usb/h", "h")

	mount("d")
	a.inLoop(func(r *Replica) { r.scanner.startScan("", false) })
	until(t, "the user is notified of the other, too", func() bool { return a.problemAt("d") != "" })
	a.write("e", "e")
	if err := unix.Unmount(a.path("usb"), 0); err != nil {
		t.Fatal(err)
	}
	a.inLoop(func(r *Replica) { r.scanner.startScan("", false) })
	until(t, "nobody is notified of what is unmounted", func() bool { return a.problemAt("usb") == "" })
	a.write("usb/i", "i")
	holds(t, tree{"d/f": "f", "e": "e", "usb/i": "i"}, b)
	b.write("d/f", "b's")
	if err := unix.Unmount(a.path("d"), 0); err != nil {
		t.Fatal(err)
	}
	a.inLoop(func(r *Replica) { r.scanner.startScan("", false) })
	holds(t, tree{"d/f": "b's", "e": "e", "usb/i": "i"}, a, b)
}

// A directory of the folder's own file system is mounted and unmounted.
func TestBindMountDeletesNothing(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	a, b := newNode(t, "a", tree{"full/g": "g"}), startNode(t, "b", nil)
	source := a.dir + "-source"
	tree{"f": "f", "sub/h": "h"}.write(t, source)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	mount := func(dir string) {
		t.Helper()
		if err := unix.Mount(source, a.path(dir), "", unix.MS_BIND, ""); err != nil {
			skip(t, "no mounts here: %v", err)
		}
		t.Cleanup(func() { unix.Unmount(a.path(dir), unix.MNT_DETACH) })
	}
	unmount := func(dir string) { check(unix.Unmount(a.path(dir), unix.MNT_DETACH)) }
	want := tree{"full/g": "g", "d/f": "f", "d/sub/h": "h"}
	scan := func(dir string, reported bool) {
		t.Helper()
		a.inLoop(func(r *Replica) { r.scanner.startScan("", false) })
		until(t, "the report on "+dir, func() bool { return strings.Contains(a.problemAt(dir), "bind mount") == reported })
		want["step"] += "x"
		a.write("step", want["step"])
		holds(t, want, b)
	}
	check(os.Mkdir(a.path("d"), 0o755))
	mount("d")
	a.start()
	connect(a, b)
	holds(t, want, b)

	unmount("d")
	scan("d", true)
	want["d/f"] = "edited"
	b.write("d/f", "edited")
	mount("d")
	scan("d", false)
	holds(t, want, a)

	check(a.end())
	unmount("d")
	mount("full")
	a.start()
	scan("d", true)
	scan("full", true)

	unmount("full")
	scan("full", false)
	a.remove("d")
	holds(t, want, a, b)
}

// The directory has another device number but is no mount, like a btrfs subvolume.
func TestSubvolumeIsReportedAndNotSynced(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	a, b := newNode(t, "a", tree{"sub/f": "f", "g": "g"}), startNode(t, "b", nil)
	info, err := os.Lstat(a.path("sub"))
	if err != nil {
		t.Fatal(err)
	}
	sub := info.Sys().(*syscall.Stat_t).Ino
	a.tune = func(r *Replica) {
		seen := r.root.Seen
		r.root.Seen = func(info safefs.Info) safefs.Info {
			if info = seen(info); info.Inode == sub {
				info.Device++
			}
			return info
		}
	}
	a.start()
	connect(a, b)
	holds(t, tree{"g": "g"}, b)
	eventually(t, "the user is notified", func() string {
		if cause := a.problemAt("sub"); !strings.Contains(cause, "subvolume") {
			return cause
		}
		return ""
	})
}

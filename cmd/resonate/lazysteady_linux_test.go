package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"resonate/internal/control"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// awaitFiles waits until a daemon's plain folder has n files below dir.
func (d *daemon) awaitFiles(dir string, n int) {
	d.c.t.Helper()
	d.c.until(time.Minute, func() error {
		out, err := exec.Command("find", filepath.Join(d.dir, dir), "-type", "f", "-size", "+0").Output()
		if got := strings.Count(string(out), "\n"); err == nil && got != n {
			err = fmt.Errorf("%d files are downloaded, want %d:\n%s", got, n, out)
		}
		return err
	})
}

// forgetNodes has the kernel forget the unused files and directories of a daemon's mount, as memory pressure does. A
// remount does that for one file system alone.
func (d *daemon) forgetNodes() {
	d.c.t.Helper()
	if err := unix.Mount("", d.mount(), "", unix.MS_REMOUNT|unix.MS_NOSUID|unix.MS_NODEV, ""); err != nil {
		d.c.t.Fatal(err)
	}
}

// mustInMount returns what a script prints in the mount.
func (d *daemon) mustInMount(script string) string {
	d.c.t.Helper()
	out, err := d.inMount(script)
	if err != nil {
		d.c.t.Fatal(err)
	}
	return out
}

// TestLazyAttributesStay compares what stat shows before and after downloads, evictions, renames and a restart.
func TestLazyAttributesStay(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	c, full, lazy := besideFull(t, func(dir string) {
		putFiles(t, dir, map[string]string{"d/short": "text", "d/e/long": strings.Repeat("long\n", 1<<20), "d/e/sparse": strings.Repeat("\x00", 1<<20) + "x"})
	}, "-cache-size", "1")
	c.until(agreeWithin, func() error { // directories get their times after all else
		const times = "find d -type d -printf '%T@ '"
		want, err := exec.Command("sh", "-c", `cd "$0" && `+times, full.dir).Output()
		if got := lazy.mustInMount(times); err == nil && got != strings.TrimSpace(string(want)) {
			err = fmt.Errorf("directories have the times %s, want %s", got, want)
		}
		return err
	})
	lazy.mustPrint("", "echo made here > d/own; truncate -s 1M d/own")
	c.settled()
	const list = `find %s -printf '%%P %%i %%C@ %%T@ %%s %%b\n' | sort`
	look := fmt.Sprintf(list, "d")
	want := lazy.mustInMount(look)
	check := func(after string) {
		t.Helper()
		for range 2 {
			if got := lazy.mustInMount(look); got != want {
				safety.Fatalf(t, "after %s: got\n%s\nwant\n%s", after, got, want)
			}
			lazy.forgetNodes()
		}
	}
	lazy.mustPrint("", "tar -c d | cat >/dev/null")
	check("reading")
	lazy.awaitFiles("d", 0)
	check("an eviction")
	if _, err := control.Pin(t.Context(), lazy.client, []string{"d"}); err != nil {
		t.Fatal(err)
	}
	lazy.awaitFiles("d", 4)
	c.settled()
	check("pin")
	lazy.stop()
	lazy.startMounted()
	check("a restart")
	if _, err := control.Unpin(t.Context(), lazy.client, []string{"d"}); err != nil {
		t.Fatal(err)
	}
	lazy.awaitFiles("d", 0)
	check("the second eviction")

	look = fmt.Sprintf(list, "moved/*")
	want = lazy.mustInMount(fmt.Sprintf(list, "d/*"))
	lazy.mustPrint("", "mv d moved")
	check("renaming the directory")

	look, want = "stat -c '%i %b' moved/e/here", lazy.mustInMount("stat -c '%i %b' moved/short")
	lazy.mustPrint("", "mv moved/short moved/e/here")
	check("renaming a file")
	lazy.mustPrint("600 1000000000 elsewhere", "cd moved/e; chmod 600 here; touch -h -d @1000000000 here; "+
		"echo $(stat -c '%a %Y' here) $(test -e '"+lazy.dir+"/moved/e/here' || echo elsewhere)")
	check("chmod and touch")
	c.settled()
	look = "stat -c '%i %b' there"
	if err := os.Rename(filepath.Join(full.dir, "moved/e/here"), filepath.Join(full.dir, "there")); err != nil {
		t.Fatal(err)
	}
	c.settled()
	check("a peer's rename")

	for _, change := range []string{"mv moved/e/long moved/e/longer", "mv moved/e/longer .", "mv there moved/e", "rm moved/e/sparse"} {
		lazy.mustPrint("", "touch -d 2020-01-01 moved/e; "+change+"; find moved/e -maxdepth 0 ! -newermt 2020-01-02")
	}
}

// TestLazyPrograms runs programs that notice another inode number or ctime.
func TestLazyPrograms(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if _, err := exec.LookPath("git"); err != nil {
		level.Unable(t, "needs git")
	}
	c, full, lazy := besideFull(t, func(dir string) {
		putFiles(t, dir, map[string]string{"repo/src/a": "one", "repo/src/b": "two", "lower/d/f": "below", "tar/a": "one", "tar/d/b": "two"})
		cmd := exec.Command("sh", "-ec", "touch -d 2020-01-01 src/*; git init -q; git add .; git -c user.name=a -c user.email=a@example.com commit -qm first")
		cmd.Dir, cmd.Env = filepath.Join(dir, "repo"), append(os.Environ(), "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_NOSYSTEM=1")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}, "-cache-size", "1")
	lazy.mustPrint("", "tar -cf '"+filepath.Join(c.root, "archive")+"' tar")
	lazy.mustPrint("one", "git clone -q repo clone; cat clone/src/a")

	overlay := filepath.Join(c.root, "overlay")
	putFiles(t, overlay, map[string]string{"upper/.keep": "", "work/.keep": "", "merged/.keep": ""})
	merged, options := overlay+"/merged", fmt.Sprintf("lowerdir=%s/lower,upperdir=%s/upper,workdir=%[2]s/work", lazy.mount(), overlay)
	if err := unix.Mount("overlay", merged, "overlay", 0, options); err != nil {
		level.Unable(t, "needs overlayfs: "+err.Error())
	}
	defer unix.Unmount(merged, unix.MNT_DETACH)
	lazy.mustPrint("belowbelow", "cd '"+merged+"'; cat d/f d/f")

	if _, err := control.Pin(t.Context(), lazy.client, []string{"repo/.git"}); err != nil {
		t.Fatal(err)
	}
	lazy.mustPrint("", "git -C repo status --short")
	lazy.awaitFiles("repo/src", 0)
	lazy.awaitFiles("lower", 0)
	lazy.mustPrint("belowbelow more", "cd '"+merged+"'; cat d/f; echo ' more' >> d/f; cat d/f")
	c.settled()
	full.kill() // git reports a file as modified that it wants to read, and cannot
	lazy.forgetNodes()
	lazy.mustPrint("", "git -C repo status --short")
}

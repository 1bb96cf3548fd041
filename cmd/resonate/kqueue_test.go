package main

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"resonate/watcher"
)

var (
	kqueueFiles = flag.Int("kqueue-files", 1500, "how many files TestMoreFilesThanDescriptors syncs")
	kqueueLimit = flag.Int("kqueue-limit", 512, "how many files a daemon of TestMoreFilesThanDescriptors may have open")
)

// TestMoreFilesThanDescriptors runs two daemons with the code for FreeBSD and macOS, on a disk, and with control
// sockets whose paths are too long for an address.
func TestMoreFilesThanDescriptors(t *testing.T) {
	if watcher.Mechanism != "kqueue" {
		t.Skip("a test of the code for other systems: run it with -tags portable")
	}
	c := &cluster{t: t, root: filepath.Join(t.TempDir(), strings.Repeat("long", 20))}
	if err := os.Mkdir(c.root, 0o700); err != nil {
		t.Fatal(err)
	}
	a := c.add("a")
	b := c.add("b", a)
	a.maxFiles, b.maxFiles = *kqueueLimit, *kqueueLimit
	a.start()
	b.start()
	c.settled()

	start := time.Now()
	name := func(i int) string { return fmt.Sprintf("d%d/f%d", i/100, i%100) }
	for i := range *kqueueFiles {
		extendFile(t, a, name(i))
	}
	c.mustAgree()
	t.Logf("%d files were in sync after %v", *kqueueFiles, time.Since(start))
	checkDescriptors(t, a)
	checkDescriptors(t, b)

	// Most of these files have no descriptor. Nothing asks the daemons to scan.
	b.stop()
	b.start()
	c.settled()
	start = time.Now()
	for i := 0; i < *kqueueFiles; i += 50 {
		extendFile(t, c.daemons[i/50%2], name(i))
	}
	equalUnasked(c)
	t.Logf("writes in place had arrived after %v", time.Since(start))

	for i, script := range []string{
		"ln -s nowhere d0/.#f0; echo new >d0/new; mv d1 d1.old; mkdir d1; echo new >d1/f0; ln -s d2 link; rm d3/f1",
		"echo more >>d1/f0; echo more >>d1.old/f0; ln -sfn d3 link; rm -r d4; mv d5/f1 d6/moved; chmod 640 d7/f1",
	} {
		cmd := exec.Command("sh", "-ec", script)
		cmd.Dir = c.daemons[i].dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", script, err, out)
		}
		equalUnasked(c)
	}
	c.mustAgree()
	for _, d := range c.daemons {
		checkDescriptors(t, d)
		d.stop()
	}
}

func extendFile(t *testing.T, d *daemon, name string) {
	t.Helper()
	path := filepath.Join(d.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := appendLine(path, name+" at "+d.name); err != nil {
		t.Fatal(err)
	}
}

// equalUnasked waits until the folders are equal. Unlike mustAgree, it does not make the daemons scan.
func equalUnasked(c *cluster) {
	c.t.Helper()
	c.until(agreeWithin, func() error {
		_, differences, err := compareFolders(c.t.Context(), c.dirs())
		if len(differences) > 0 {
			return fmt.Errorf("%d differences, the first: %s", len(differences), differences[0])
		}
		return err
	})
}

// checkDescriptors checks that a daemon has descriptors to spare, and that its status names the limit.
func checkDescriptors(t *testing.T, d *daemon) {
	t.Helper()
	open, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", d.cmd.Process.Pid)) // only Linux has it
	s, err := d.status()
	t.Logf("%s has %d of %d files open; %+v", d.name, len(open), d.maxFiles, s.Watch)
	if len(open) > d.maxFiles*3/4 {
		t.Errorf("%s has %d files open, want at most three quarters of %d", d.name, len(open), d.maxFiles)
	}
	if w := s.Watch; err != nil || w.Mode != "kqueue" || !strings.Contains(w.Cause, "limit on open files") || w.Remedy == "" {
		t.Errorf("status of %s: got %+v, %v, want the limit and a remedy", d.name, w, err)
	}
}

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

func needsPrograms(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			level.Unable(t, "needs "+name)
		}
	}
}

// inMount runs a script of the shell in a daemon's mount, and returns what it has printed.
func (d *daemon) inMount(script string) (string, error) {
	cmd := exec.Command("sh", "-ec", `cd "$1"; `+script, "sh", d.mount())
	cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_NOSYSTEM=1")
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s in the mount of %s: %w: %s", script, d.name, err, out)
	}
	return strings.TrimSpace(string(out)), err
}

// mustPrint runs a script in the mount, and fails the test unless it succeeds with the expected output.
func (d *daemon) mustPrint(want, script string) {
	d.c.t.Helper()
	if got, err := d.inMount(script); err != nil || got != want {
		safety.Fatalf(d.c.t, "%s in the mount of %s: got %q, %v; want %q", script, d.name, got, err, want)
	}
}

// TestMountSQLite has two machines write to one database at once. Each transaction has a connection of its own: in WAL
// mode a connection keeps the file for its machine.
func TestMountSQLite(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	needsPrograms(t, "sqlite3")
	c, times := mountedWith(t, []string{"-partition", "readonly"}, "a", "b"), mountTimes(10, 30, 500)
	for _, mode := range []string{"delete", "wal"} {
		sqlite := "sqlite3 -bail -cmd '.timeout 120000' " + mode + ".db "
		c.daemons[0].mustPrint(mode, sqlite+"'pragma journal_mode="+mode+"; create table t (node, n)'")
		c.mustAgree()
		var users errgroup.Group
		for _, d := range c.daemons {
			users.Go(func() error {
				_, err := d.inMount(fmt.Sprintf(`for n in $(seq %d); do %s"insert into t values ('%s', $n)"; done`, times, sqlite, d.name))
				return err
			})
		}
		if err := users.Wait(); err != nil {
			t.Fatal(err)
		}
		for _, d := range c.daemons {
			d.mustPrint(fmt.Sprint("ok\n", 2*times), sqlite+"'pragma integrity_check; select count(distinct node || n) from t'")
		}
	}
	c.mustLookAlike()
}

// TestMountGit has two machines take turns committing to one repository.
func TestMountGit(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	needsPrograms(t, "git")
	c, commits := mounted(t, "a", "b"), mountTimes(4, 6, 40)
	const git = "git -C work -c user.name=test -c user.email=test@localhost -c gc.autoDetach=false "
	c.daemons[0].mustPrint("", "git init -q -b main work")
	for i := range commits {
		c.mustAgree()
		c.daemons[i%2].mustPrint("", fmt.Sprintf("echo %d | tee -a work/all >work/%[1]d; %[2]s add .; %[2]s commit -qm %[1]d", i, git))
	}
	c.daemons[1].mustPrint("", git+"gc -q")
	c.mustLookAlike()
	for _, d := range c.daemons {
		d.mustPrint(fmt.Sprint(commits), git+"fsck --full --strict; "+git+"--no-optional-locks status -s; "+git+"rev-list --count main")
	}
}

// TestMountWaysToSave has programs write in one mount, each in its own way, and reads the outcome in the other.
func TestMountWaysToSave(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	if level.RanAsUser(t) {
		return
	}
	needsPrograms(t, "tar", "rsync")
	c := mounted(t, "a", "b")
	outside := t.TempDir()
	putFiles(t, outside, map[string]string{"tree/sub/f": "packed"})
	for _, way := range []struct{ name, save, read, want string }{
		{"emptied", "echo old >e; : >e", "wc -c <e", "0"},
		{"sed", "echo old >s; sed -i s/old/new/ s", "cat s", "new"},
		{"as vim", "echo old >v; echo >.v.swp; : >4913; rm 4913; mv v v~; echo new >v; sync v; rm v~ .v.swp", "cat v", "new"},
		{"as LibreOffice", "echo old >o; echo me >.~lock.o#; echo new >lu1.tmp; mv lu1.tmp o; rm .~lock.o#", "cat o", "new"},
		{"sparse", "truncate -s 9M OUT/h; echo end >>OUT/h; cp --sparse=always OUT/h h", "cmp h OUT/h; test $(stat -c %b h) -lt 2048", ""},
		{"tar", "tar -C OUT -c tree | tar x", "cat tree/sub/f", "packed"},
		{"rsync", "rsync -a OUT/tree/ synced", "rsync -aiOn OUT/tree/ synced", ""},
	} {
		t.Log(way.name)
		c.daemons[0].mustPrint("", strings.ReplaceAll(way.save, "OUT", outside))
		c.mustLookAlike()
		c.daemons[1].mustPrint(way.want, strings.ReplaceAll(way.read, "OUT", outside))
	}
	if found, _ := filepath.Glob(filepath.Join(c.daemons[1].dir, "*conflict*")); len(found) > 0 {
		t.Errorf("one machine has written, but there are %q", found)
	}
}

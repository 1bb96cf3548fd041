package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"resonate/internal/folder"
	"resonate/internal/test/level"
)

// startAsNobody starts the daemon as the user nobody.
func (d *daemon) startAsNobody(t *testing.T) {
	t.Helper()
	if d.runAs(t, nobody); !d.answers() {
		t.Fatalf("ended instead of answering:\n%s", d.lastLines(20))
	}
}

// asRoot returns the environment of root with a home of its own.
func asRoot(t *testing.T) []string {
	home := scratch(t)
	return []string{"HOME=" + home, "XDG_STATE_HOME=" + home + "/state", "XDG_CONFIG_HOME=" + home + "/config", "XDG_RUNTIME_DIR=" + home + "/run"}
}

func TestAnotherUsersFileKeepsItsModeAndDate(t *testing.T) {
	level.E2E(t)
	needRoot(t)
	c := newCluster(t)
	server := c.add("server")
	server.write("team/date", "1") // these are root's
	server.write("team/mode", "2")
	server.write("open/mode", "3")
	server.write("open/rounded", "4")
	if err := errors.Join(os.Chmod(server.dir+"/team", 0o777|os.ModeSticky), os.Chmod(server.dir+"/open", 0o777)); err != nil {
		t.Fatal(err)
	}
	server.startAsNobody(t)
	laptop := c.add("laptop", server)
	laptop.args = []string{"-peer", fmt.Sprint("127.0.0.1:", server.lastPort())}
	laptop.startAsNobody(t)
	c.settled()
	date := time.Unix(1e9, 0)
	rounded := func(d *daemon) (time.Time, error) {
		info, err := os.Stat(d.dir + "/open/rounded")
		if err != nil {
			return time.Time{}, err
		}
		whole := info.ModTime().Truncate(time.Second)
		if !whole.Equal(info.ModTime()) {
			err = fmt.Errorf("%s has the date %v, want whole seconds", d.dir, info.ModTime())
		}
		return whole, err
	}
	whole, _ := rounded(server) // nginx sets that date on an upload
	if err := os.Chtimes(server.dir+"/open/rounded", whole, whole); err != nil {
		t.Fatal(err)
	}
	c.until(10*time.Second, func() error { _, err := rounded(laptop); return err })
	err := errors.Join(os.Chtimes(laptop.dir+"/team/date", date, date), os.Chmod(laptop.dir+"/team/mode", 0o755), os.Chmod(laptop.dir+"/team", 0o775))
	if err = errors.Join(err, os.Chmod(laptop.dir+"/open/mode", 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"team", "team/date", "team/mode"} {
		if p := server.problem(path); !strings.Contains(p.Cause, "belongs to the user root") {
			t.Fatalf("problem: got %+v, want the owner in it", p)
		}
	}
	c.settled()
	if err := server.wait(10 * time.Second); err != nil {
		t.Errorf("wait: %v", err)
	}
	if info, err := os.Stat(server.dir + "/open/mode"); err != nil || info.Mode() != 0o600 {
		t.Errorf("the server has %v, %v; want the new mode, since it may replace that file", info.Mode(), err)
	}

	server.write("team/mode", "edited by its owner")
	laptop.holds("team/mode", "edited by its owner")
	if info, err := os.Stat(laptop.dir + "/team/mode"); err != nil || info.Mode() != 0o755 {
		t.Errorf("the laptop has %v, %v; want the mode that it has set", info.Mode(), err)
	}

	server.stop() // follow the advice
	for _, path := range []string{"team", "team/date", "team/mode"} {
		if err := os.Chown(filepath.Join(server.dir, path), nobody, nobody); err != nil {
			t.Fatal(err)
		}
	}
	server.startAsNobody(t)
	server.noProblems()
	if info, err := os.Stat(server.dir + "/team/date"); err != nil || !info.ModTime().Equal(date) {
		t.Errorf("the server has %v, %v; want %v", info.ModTime(), err, date)
	}
}

func TestRootLeavesAUsersStateAlone(t *testing.T) {
	level.E2E(t)
	needRoot(t)
	c := newCluster(t)
	a := c.add("a")
	a.startAsNobody(t)
	a.mustRun("status") // root may ask
	a.stop()
	other := scratch(t)
	nodes := [][]string{
		{"-dir", a.dir, "-port", "0"}, {"-dir", a.dir, "-port", "0", "-fresh"}, {"sync", a.dir, "-peer", other, "-yes"},
		{"invite", "-dir", a.dir}, {"check", "-dir", a.dir}, {"ignore", "add", "x", "-dir", a.dir},
	}
	settings := [][]string{{"config", "set", "hold=off", "-dir", a.dir}, {"config", "set", "-machine", "max-send=1MB"}, {"forget-folder", a.dir}, {"host"}}
	for _, args := range append(settings, nodes...) { // with the user's home
		a.refuses(args, "belongs to the user nobody")
	}
	a.env = asRoot(t)
	for _, args := range append(nodes, []string{"sync", other, "-peer", a.dir, "-yes"}) {
		a.refuses(args, "belongs to the user nobody")
	}
	err := filepath.WalkDir(c.root, func(path string, e fs.DirEntry, err error) error {
		if err != nil || filepath.Dir(path) == c.root && !e.IsDir() { // the log and the program
			return err
		}
		info, err := e.Info()
		if err == nil && info.Sys().(*syscall.Stat_t).Uid != nobody {
			t.Errorf("root owns %s", path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	a.env = nil
	a.startAsNobody(t)
}

// A server with -keep-owner has the files of other users, who may even have been given the folder's own directory.
func TestRootRunsItsOwnNodeInAUsersFolder(t *testing.T) {
	level.E2E(t)
	needRoot(t)
	a := newCluster(t).add("a")
	a.args = []string{"-keep-owner"}
	for _, dir := range []string{a.dir, filepath.Join(a.dir, folder.StateDir)} {
		if err := os.Chown(dir, nobody, nobody); err != nil {
			t.Fatal(err)
		}
		a.start()
		a.stop()
	}
}

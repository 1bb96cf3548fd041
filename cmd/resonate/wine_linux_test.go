package main

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"resonate/cmd/resonate/internal/localnodes"
)

// startWithWine starts a Linux node with the given files, and a Windows node that has joined it.
func startWithWine(t *testing.T, prepare func(linux *daemon)) (*daemon, *wineNode) {
	c := newWineCluster(t)
	t.Parallel()
	linux := c.add("linux")
	prepare(linux)
	linux.start()
	w := joinFromWine(t, linux)
	w.start()
	w.mustAgree()
	return linux, w
}

func TestEverydayWorkUnderWine(t *testing.T) {
	long := strings.Repeat(strings.Repeat("long", 25)+"/", 5) + "f"
	linux, w := startWithWine(t, func(d *daemon) {
		d.write("docs/notes.txt", "one\r\ntwo\r\nthree\r\nfour\r\nfive\r\n")
		d.write("docs/größe", "small")
		d.write("large", strings.Repeat("large", 200_000))
		d.write(long, "deep")
	})

	w.write("docs/größe", "equal") // the size stays
	linux.holds("docs/größe", "equal")
	w.write(long, "deeper")
	linux.holds(long, "deeper")
	w.rename("docs", "papers")
	linux.holds("papers/größe", "equal")
	w.must(os.Rename(linux.dir+"/large", linux.dir+"/papers/large"))
	linux.write("papers/größe", "from Linux")
	w.mustAgree()

	w.run("restore", `papers\größe`)
	linux.holds("papers/größe", "equal")

	w.run("lock", "papers", "--", "cmd", "/c", `echo locked>papers\by-command`)
	linux.holds("papers/by-command", "locked\r\n")

	w.mustAgree()
	w.stop()
	w.write("papers/notes.txt", "ONE\r\ntwo\r\nthree\r\nfour\r\nfive\r\n")
	linux.write("papers/notes.txt", "one\r\ntwo\r\nthree\r\nfour\r\nFIVE\r\n")
	w.write("both", "Windows")
	linux.write("both", "Linux")
	w.start()
	w.holds("papers/notes.txt", "ONE\r\ntwo\r\nthree\r\nfour\r\nFIVE\r\n")
	w.mustAgree()
	w.run("conflicts", "resolve", "both", "-keep", "mine")
	linux.holds("both", "Windows")
	w.mustAgree()

	said := w.run("select", "remove", "papers")
	if left := w.contents(w.dir); left["papers/notes.txt"] != nil {
		t.Errorf("the unselected directory is still there, and select said %q", said)
	}
	w.run("select", "all")
	w.holds("papers/by-command", "locked\r\n")
}

// unrepresentable fills a directory with what Windows cannot store.
func unrepresentable(t *testing.T, d *daemon, dir string) {
	for _, name := range []string{"a:b", "aux.c", "dot.", "Foo", "foo", "what?/inside", "script", "tagged", "private", "other", "one"} {
		d.write(dir+"/"+name, "content of "+name)
	}
	dir = filepath.Join(d.dir, dir)
	if err := errors.Join(
		os.Chmod(dir+"/script", 0o755), os.Chmod(dir+"/private", 0o600), os.Chmod(dir, 0o750),
		os.Symlink("script", dir+"/link"), os.Symlink("nowhere", dir+"/dangling"), os.Link(dir+"/one", dir+"/two"),
		unix.Setxattr(dir+"/tagged", "user.tag", []byte("red"), 0), unix.Setxattr(dir+"/script", "user.tag", []byte("blue"), 0),
	); err != nil {
		t.Fatal(err)
	}
}

// describe returns all that Linux knows of the entries in a directory, except of those that a test edits.
func describe(t *testing.T, dir string) map[string]string {
	entries, err := localnodes.ReadTree(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]string{}
	for path, e := range entries {
		all[path] = e.String() + attributesOf(filepath.Join(dir, path))
	}
	delete(all, "other")
	return all
}

func TestWindowsChangesNothingThatItCannotRepresentUnderWine(t *testing.T) {
	linux, w := startWithWine(t, func(d *daemon) { unrepresentable(t, d, "first") })
	want := describe(t, linux.dir+"/first")
	unchanged := func(dir, after string) {
		t.Helper()
		w.mustAgree()
		if got := describe(t, linux.dir+"/"+dir); !maps.Equal(got, want) {
			t.Fatalf("after %s, Linux has\n%q, want\n%q", after, got, want)
		}
		if top, err := os.ReadDir(linux.dir); err != nil || len(top) != 2 {
			t.Fatalf("after %s, Linux has %v, %v; want only %s", after, top, err, dir)
		}
		mustHaveMode(t, linux.dir+"/"+dir, 0o750)
	}
	w.reports(`":"`)
	w.write("first/other", "edited")
	unchanged("first", "an edit")
	w.rename("first", "second")
	unchanged("second", "a rename")
	w.kill()
	w.start()
	unchanged("second", "a kill")
	w.stop()
	w.rename("second", "third")
	w.start()
	unchanged("third", "a rename while the daemon was stopped")

	w.write("third/script", "edited")
	linux.holds("third/script", "edited")
	mustHaveMode(t, linux.dir+"/third/script", 0o755)
	if got := attributesOf(linux.dir + "/third/script"); !strings.Contains(got, "user.tag") {
		t.Errorf("the edited script has the attributes %q, want its tag", got)
	}

	w.must(os.Remove(linux.dir + "/third/private"))
	w.mustAgree()
	w.run("restore", `third\private`)
	linux.holds("third/private", "content of private")
	mustHaveMode(t, linux.dir+"/third/private", 0o600)

	w.mustAgree()
	w.stop()
	w.rename("third/private", "third/renamed")
	w.write("third/renamed", "edited")
	w.start()
	linux.holds("third/renamed", "edited")
	mustHaveMode(t, linux.dir+"/third/renamed", 0o600)
}

func mustHaveMode(t *testing.T, path string, want fs.FileMode) {
	t.Helper()
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != want {
		t.Errorf("%s: %v, %v; want mode %v", path, info, err, want)
	}
}

func TestTroublesUnderWine(t *testing.T) {
	linux, w := startWithWine(t, func(d *daemon) {
		for _, name := range []string{"held", "free", "object", "case", "Both", "both"} {
			d.write(name, "old "+name)
		}
		if err := os.Chmod(d.dir+"/object", 0o444); err != nil {
			t.Fatal(err)
		}
	})

	// A program holds a file. It is reported, and other files go on.
	w.do("Hold", windowsCall{Path: "held"})
	linux.write("held", "new")
	w.reports("in use")
	linux.write("free", "new")
	w.holds("free", "new")
	w.do("Release", windowsCall{Path: "held"})
	w.holds("held", "new")

	// A read-only file is deleted, and an alias does not reach the marker.
	w.must(os.Remove(linux.dir + "/object"))
	linux.write("RESONA~1/folder", "no marker")
	w.mustAgree()

	// A rename of case keeps one file, in both directions.
	w.rename("case", "between")
	w.rename("between", "CASE")
	linux.holds("CASE", "old case")
	w.mustAgree()
	w.must(os.Rename(linux.dir+"/CASE", linux.dir+"/Case"))
	w.mustAgree()

	// Deleting one of two names that differ in case keeps the other.
	w.do("Remove", windowsCall{Path: "both"})
	w.mustAgree()
	left := w.contents(linux.dir)
	if (left["Both"] == nil) == (left["both"] == nil) || left["case"] != nil {
		t.Errorf("Linux has %q, want one of Both and both, and Case alone", left)
	}
}

func TestRenameWaitsUnderWine(t *testing.T) {
	linux, w := startWithWine(t, func(d *daemon) {
		d.write("draft/offer", "first")
		d.write("letter", "text")
	})
	for _, c := range [][2]string{{"letter", "sent"}, {"draft", "client"}} {
		w.do("Hold", windowsCall{Path: c[0]})
		w.must(os.Rename(linux.dir+"/"+c[0], linux.dir+"/"+c[1]))
		w.reports("rename to " + c[1] + " waits")
	}
	w.write("draft/offer", "saved")
	linux.write("from-linux", "new")
	w.write("from-windows", "new")
	w.holds("from-linux", "new")
	linux.holds("from-windows", "new")
	w.c.until(time.Minute, func() error {
		here := linux.wait(time.Second)
		there, err := w.try("Run", windowsCall{Args: []string{"wait", "-timeout", "1s"}})
		if !strings.Contains(fmt.Sprint(here), "in use") || there.Code != exitTimeout || !strings.Contains(there.Output, "in use") {
			return fmt.Errorf("wait says %q on Linux and %q on Windows (%v), want a path in use", here, there.Output, err)
		}
		return nil
	})
	if got := w.contents(w.dir); got["sent"] != nil || got["client/offer"] != nil {
		t.Errorf("Windows has %q, want no copies under the new names", got)
	}

	w.do("Release", windowsCall{Path: "letter"})
	w.do("Release", windowsCall{Path: "draft"})
	linux.holds("client/offer", "saved")
	w.mustAgree()
	for _, old := range []string{"letter", "draft"} {
		if _, err := os.Lstat(linux.dir + "/" + old); err == nil {
			t.Errorf("%s has come back", old)
		}
	}
}

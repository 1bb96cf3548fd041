package config

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"resonate/internal/folder"
	"resonate/pkg/fs/safefs"
)

// A household is a user with some folders.
type household struct {
	*testing.T
	Homes
	home string
}

func newHousehold(t *testing.T) household {
	return household{t, Homes{State: t.TempDir(), Config: t.TempDir()}, t.TempDir()}
}

func (u household) must(errs ...error) {
	u.Helper()
	if err := errors.Join(errs...); err != nil {
		u.Fatal(err)
	}
}

func (u household) at(name string) string { return filepath.Join(u.home, name) }

// sync gives a directory a new node.
func (u household) sync(name string) {
	u.Helper()
	u.must(os.MkdirAll(u.at(name), 0o700))
	fo, err := folder.Claim(folder.Options{Dir: u.at(name), StateHome: u.State, Fresh: true, Log: slog.New(slog.DiscardHandler)})
	u.must(err)
	fo.Close()
}

func (u household) configure(name, dir string) {
	u.Helper()
	u.must(os.MkdirAll(u.Dir(), 0o700), os.WriteFile(u.Path(name), fmt.Appendf(nil, "dir = %q\n", u.at(dir)), 0o600))
}

func (u household) lists(want ...string) {
	u.Helper()
	var got []string
	for _, f := range u.Lister(u.home).List(u.Context()) {
		line := f.Path
		if f.Missing {
			line = strings.TrimSpace(line + " missing " + f.MovedTo)
		}
		got = append(got, strings.ReplaceAll(filepath.ToSlash(line), filepath.ToSlash(u.home)+"/", ""))
	}
	if !slices.Equal(got, want) {
		u.Errorf("got %q, want %q", got, want)
	}
}

func TestMissingFoldersAreListed(t *testing.T) {
	for _, row := range []struct{ name, from, to, emptied, want string }{
		{"renamed", "media/usb/docs", "media/usb/papers", "", "media/usb/papers"},
		{"renamed and replaced", "media/usb/docs", "media/usb/papers", "media/usb/docs", "media/usb/papers"},
		{"moved down", "media/usb/docs", "media/usb/old/docs", "", "media/usb/old/docs"},
		{"parent renamed", "media", "mnt", "", "mnt/usb/docs"},
		{"other mount point", "media/usb", "media/usb1", "media/usb", "media/usb1/docs"},
		{"not mounted", "media/usb", "far/far/away", "media/usb", ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			u := newHousehold(t)
			u.sync("media/usb/docs")
			u.must(os.MkdirAll(filepath.Dir(u.at(row.to)), 0o700), os.Rename(u.at(row.from), u.at(row.to)), os.MkdirAll(u.at(row.emptied), 0o700))
			u.lists(strings.TrimSpace("media/usb/docs missing " + row.want))
		})
	}
}

func TestCopyIsNotTheMissingFolder(t *testing.T) {
	u := newHousehold(t)
	u.sync("docs")
	for born := safefs.Birth(u.at("docs")); born != 0; { // within one tick of the clock, the two look alike
		u.must(os.RemoveAll(u.at("copy")), os.Mkdir(u.at("copy"), 0o700))
		if safefs.Birth(u.at("copy")) != born {
			break
		}
	}
	u.must(os.CopyFS(u.at("copy"), os.DirFS(u.at("docs"))), os.RemoveAll(u.at("docs")))
	u.lists("docs missing")
}

func TestForgottenFoldersAreNotListed(t *testing.T) {
	u := newHousehold(t)
	u.sync("disk/docs")
	u.sync("disk/docs")
	u.configure("docs", "disk/docs")
	u.configure("new", "new")
	u.must(os.RemoveAll(u.at("disk")))
	u.lists("disk/docs missing", "new")
	for _, name := range []string{"disk/docs", "new"} {
		_, err := u.Forget(u.at(name), u.home)
		u.must(err)
	}
	u.lists()
	u.must(os.Chtimes(u.Path("new"), time.Time{}, time.Now().Add(time.Hour))) // the user edits it
	u.sync("disk/docs")
	u.lists("disk/docs", "new")
}

func TestHungDiskDelaysOneList(t *testing.T) {
	u := newHousehold(t)
	u.sync("docs")
	u.sync("nas")
	synctest.Test(t, func(t *testing.T) {
		l, back := u.Lister(u.home), make(chan struct{})
		defer close(back)
		var hung atomic.Int32
		l.examine.look = func(f Folder) Folder {
			if f.Path == u.at("nas") {
				hung.Add(1)
				<-back
			}
			return u.examine(f)
		}
		began := time.Now()
		for range 3 {
			if got := l.List(t.Context()); len(got) != 2 || got[0].Err != nil || got[1].Err != errNoDisk {
				t.Errorf("got %+v, want docs, and nas without its disk", got)
			}
		}
		if took := time.Since(began); took != diskTimeout || hung.Load() != 1 {
			t.Errorf("three lists took %v and left %d probes, want %v and 1", took, hung.Load(), diskTimeout)
		}
	})
}

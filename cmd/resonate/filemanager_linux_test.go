package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"resonate/internal/test/level"
)

const withLocks = envLocks + "=" + clusterLocks

// An extension talks to "resonate file-manager" as the extension of a file manager does.
type extension struct {
	c        *cluster
	requests io.Writer
	warnings string // the file with its standard error

	mu    sync.Mutex
	looks map[string]string // by path: the emblem's state, and the labels of the menu
}

func startExtension(d *daemon) *extension {
	t, cmd := d.c.t, d.command("file-manager")
	e := &extension{c: d.c, looks: map[string]string{}, warnings: filepath.Join(d.c.root, d.name+".warnings")}
	e.requests, _ = cmd.StdinPipe()
	out, _ := cmd.StdoutPipe()
	warnings, err := os.Create(e.warnings)
	if err == nil {
		defer warnings.Close()
		cmd.Stderr = warnings
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	var reading sync.WaitGroup
	reading.Go(func() { e.read(out) })
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // its input is still open
		reading.Wait()
		if err := cmd.Wait(); err != nil {
			t.Errorf("file-manager: %v", err)
		}
	})
	return e
}

func (e *extension) read(out io.Reader) {
	for lines := bufio.NewScanner(out); lines.Scan(); {
		var u struct {
			Directory, Emblem string
			Names             []string
			Menu              []struct{ Label string }
		}
		if err := json.Unmarshal(lines.Bytes(), &u); err != nil || u.Menu == nil {
			e.c.t.Errorf("file-manager wrote %s: %v", lines.Bytes(), err)
		}
		look := strings.TrimPrefix(u.Emblem, "emblem-resonate-")
		for _, entry := range u.Menu {
			look += " | " + entry.Label
		}
		e.mu.Lock()
		for _, name := range u.Names {
			path, _ := url.PathUnescape(strings.TrimPrefix(u.Directory, "file://") + "/" + name)
			e.looks[path] = look
		}
		e.mu.Unlock()
	}
}

func (e *extension) ask(action string, paths ...string) {
	var uris []string
	for _, path := range paths {
		uris = append(uris, (&url.URL{Scheme: "file", Path: path}).String())
	}
	if err := json.NewEncoder(e.requests).Encode(map[string]any{"action": action, "uris": uris}); err != nil {
		e.c.t.Fatal(err)
	}
}

func (e *extension) shows(path, want string) {
	e.c.t.Helper()
	e.c.until(time.Minute, func() error {
		e.mu.Lock()
		defer e.mu.Unlock()
		if got := e.looks[path]; got != want {
			return fmt.Errorf("%q shows %q, want %q", path, got, want)
		}
		return nil
	})
}

func (e *extension) warns(want string) {
	e.c.t.Helper()
	e.c.until(time.Minute, func() error {
		if got, _ := os.ReadFile(e.warnings); !strings.Contains(string(got), want) {
			return fmt.Errorf("the warnings are %q, want %q", got, want)
		}
		return nil
	})
}

func TestFileManagerFollowsTheDaemon(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	const (
		odd      = "a b%;_$(x)\n\xe4.txt"
		versions = " | Earlier Versions…"
		plain    = versions + " | Lock for 8 Hours"
		free     = " | Free Its Space on This Machine"
	)
	c := newCluster(t)
	ann := c.add("ann")
	bob := c.add("bob", ann)
	ann.write(odd, "1")
	ann.write("photos/cat.jpg", "2")
	ann.start(withLocks)
	link := filepath.Join(c.root, "link")
	if err := os.Symlink(ann.dir, link); err != nil {
		t.Fatal(err)
	}
	e := startExtension(ann)
	e.ask("watch", c.root, link, bob.dir)
	e.shows(link+"/"+odd, "syncing"+plain)

	bob.start(withLocks)
	e.shows(link+"/"+odd, "synced"+plain)
	e.shows(ann.dir, "synced"+plain) // in its parent
	e.shows(bob.dir+"/photos", "synced"+plain+free)

	holder := userName(os.Getenv) + " on " + bob.mustLock("other").Host
	e.ask("lock", bob.dir+"/"+odd, bob.dir+"/photos")
	e.shows(bob.dir+"/"+odd, "synced"+versions+" | Unlock")
	e.shows(link+"/"+odd, "locked"+versions+" | Locked by "+holder)
	e.ask("lock", link+"/photos/cat.jpg")
	e.warns("That did not work for cat.jpg: it is locked with photos/ by " + holder)
	e.ask("unlock", bob.dir+"/"+odd, bob.dir+"/photos")
	e.shows(link+"/"+odd, "synced"+plain)
	e.shows(link+"/photos", "synced"+plain+free)

	e.ask("free", bob.dir+"/photos")
	e.shows(bob.dir+"/photos", "")
	e.shows(bob.dir+"/", "elsewhere"+plain+" | Keep All of It on This Machine")
	e.ask("free", link+"/photos") // the last copy
	e.warns("That did not work for photos: it is unselected, but is still on this disk")
	ann.holds("photos/cat.jpg", "2")
	e.ask("keep", link+"/photos", bob.dir)
	bob.holds("photos/cat.jpg", "2")

	ann.kill()
	e.shows(link+"/"+odd, "")
	e.shows(ann.dir, "")
	e.ask("lock", ann.dir+"/photos")
	e.warns("it is not in a folder that is being synced")
}

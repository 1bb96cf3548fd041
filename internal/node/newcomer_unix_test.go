//go:build unix

package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"resonate/internal/engine/replica"
	"resonate/internal/reconcile"
	"resonate/pkg/fs/safefs"
)

var (
	database         = "SQLite format 3\x00" + strings.Repeat("\x00", 4080)
	commit1, commit2 = strings.Repeat("1", 40), strings.Repeat("2", 40)
)

// What the folder has, what a newcomer brings, and what the join adds to the folder. "-> x" is a link.
var (
	folderFiles = map[string]string{
		"rc": "settings", "editor/config": "settings", "same": "same", "empty": "", "link": "-> rc", "file": "a file", "dir/f": "in a directory",
		"other.db": database[:4095] + "a", "same.db": database, "logged.db": database[:4095] + "a", "logged.db-wal": "the folder's log",
		"repo/.git/HEAD": "ref: refs/heads/main\n", "repo/.git/packed-refs": commit1 + " refs/heads/main\n",
	}
	broughtFiles = map[string]string{
		"rc": "defaults", "editor/config": "defaults", "editor/new": "new", "same": "same", "empty": "full", "link": "-> same",
		"file/below/f": "in a directory", "dir": "a file", "new/f": "new",
		"other.db": database[:4095] + "b", "other.db-wal": "a log", "same.db": database, "same.db-wal": "another log",
		"logged.db": database[:4095] + "b", "logged.db-wal": "a third log",
		"repo/.git/HEAD": "ref: refs/heads/main\n", "repo/.git/refs/heads/main": commit2 + "\n",
	}
	addedFiles = map[string]string{
		"rc.conflict": "defaults", "editor/config.conflict": "defaults", "editor/new": "new", "empty.conflict": "full", "link.conflict": "-> same",
		"file.conflict/below/f": "in a directory", "dir.conflict": "a file", "new/f": "new",
		"other.conflict.db": database[:4095] + "b", "other.conflict.db-wal": "a log", "same.conflict.db": database, "same.conflict.db-wal": "another log",
		"logged.conflict.db": database[:4095] + "b", "logged.conflict.db-wal": "a third log",
		"repo/.git/refs/heads/main.conflict": commit2 + "\n",
	}
)

// fill creates files with a mode and an mtime, and their directories.
func (m *testNode) fill(files map[string]string, mode fs.FileMode, mtime time.Time) {
	m.t.Helper()
	for path, content := range files {
		path = filepath.Join(m.dir, path)
		err := os.MkdirAll(filepath.Dir(path), mode|0o100)
		if target, isLink := strings.CutPrefix(content, "-> "); isLink {
			err = errors.Join(err, os.Symlink(target, path))
		} else {
			err = errors.Join(err, os.WriteFile(path, []byte(content), mode), os.Chtimes(path, mtime, mtime))
		}
		if err != nil {
			m.t.Fatal(err)
		}
	}
}

var copyTag = regexp.MustCompile(`(\.conflict)-\w{7}-\d{8}-\d{6}-\d{6}`)

// listing returns the contents of a folder's files and links, and the metadata of its files and directories. The names
// of conflict copies are shortened.
func (m *testNode) listing() (contents, metadata map[string]string) {
	m.t.Helper()
	contents, metadata = make(map[string]string), make(map[string]string)
	err := fs.WalkDir(os.DirFS(m.dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if path == ".resonate" {
			return fs.SkipDir
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		name := copyTag.ReplaceAllString(path, "$1")
		switch {
		case d.IsDir():
			metadata[name] = info.Mode().String()
		case d.Type().IsRegular():
			data, _ := os.ReadFile(filepath.Join(m.dir, path))
			contents[name] += string(data)
			metadata[name] = fmt.Sprint(info.Mode(), info.ModTime())
		default:
			target, _ := os.Readlink(filepath.Join(m.dir, path))
			contents[name] += "-> " + target
		}
		return nil
	})
	if err != nil {
		m.t.Fatal(err)
	}
	return contents, metadata
}

// joinsStalled joins, and stops the node before it has replaced any file.
func joinsStalled(m, inviter *testNode) {
	var failed atomic.Bool
	m.fault = func(l safefs.Label) error {
		if strings.HasPrefix(string(l), "apply.") || l == "join.aside" {
			failed.Store(true)
			return errors.New("stalled")
		}
		return nil
	}
	m.start()
	m.joins(inviter)
	eventually(m.t, "a version arrives", func() string { return map[bool]string{false: "none has"}[failed.Load()] })
	m.end()
	m.fault = nil
}

func TestJoinChangesNoFile(t *testing.T) {
	t.Parallel()
	bring := func(m *testNode) { m.fill(broughtFiles, 0o600, time.Now().Add(-time.Hour)) }
	for name, join := range map[string]func(m, inviter *testNode){
		"at once": func(m, inviter *testNode) {
			bring(m)
			m.start()
			m.joins(inviter)
		},
		"stopped in the middle": func(m, inviter *testNode) {
			bring(m)
			joinsStalled(m, inviter)
			m.start()
		},
		"files made before the first sync": func(m, inviter *testNode) {
			m.start()
			if _, err := m.Replica().Pause(m.t.Context(), 0); err != nil {
				m.t.Fatal(err)
			}
			m.joins(inviter)
			m.end()
			bring(m)
			m.start()
			if _, err := m.Replica().Resume(m.t.Context()); err != nil {
				m.t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, third, b := prepareMachine(t, "a", nil), newMachine(t, "third", nil), prepareMachine(t, "b", nil)
			a.fill(folderFiles, 0o644, time.Now().Add(-1000*time.Hour))
			a.start()
			third.joins(a)
			settled(t, a, third)
			_, before := a.listing()
			join(b, a)
			for path, content := range map[string]string{"editor/new": "new", "new/f": "new"} {
				third.comes(path, content)
			}
			settled(t, a, b)
			settled(t, a, third)
			for _, m := range []*testNode{a, third, b} {
				contents, metadata := m.listing()
				for _, files := range []map[string]string{folderFiles, addedFiles} {
					for path, want := range files {
						if got, ok := contents[path]; !ok || got != want {
							t.Errorf("%s: %s: got %.30q (exists: %v), want %.30q", m.name, path, got, ok, want)
						}
						delete(contents, path)
					}
				}
				for path := range contents {
					t.Errorf("%s has %s, want no such file", m.name, path)
				}
				for path, want := range before {
					if got := metadata[path]; got != want {
						t.Errorf("%s: %s: got %s, want %s", m.name, path, got, want)
					}
				}
			}
			if _, err := os.Stat(filepath.Join(b.Replica().State(), "joining")); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("the state of the join: got %v, want that it is gone", err)
			}
		})
	}
}

func TestJoinShowsNothingThatTheFolderIgnores(t *testing.T) {
	t.Parallel()
	folder := map[string]string{
		".resonateignore": "#include .gitignore\n.env\nprivate/\n", "sub/.gitignore": "*.key\n", "sub/f": "the folder's",
	}
	private := map[string]string{".env": "secret", "private/f": "secret", "sub/my.key": "secret"}
	for _, how := range []string{"at once", "with its own rule file", "stopped in the middle", "send-only inviter"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			sendOnly := how == "send-only inviter"
			a, b := prepareMachine(t, "a", nil), prepareMachine(t, "b", nil)
			if sendOnly {
				tuned(func(o *Options) { o.Folder.Mode = replica.Send })(a)
			}
			a.fill(folder, 0o644, time.Now().Add(-time.Hour))
			a.fill(map[string]string{".env": "shared"}, 0o644, time.Now().Add(-time.Hour))
			a.start()
			if _, err := a.Replica().Ignore(t.Context(), []string{"!/.env", "!*.key", "!private/"}); err != nil {
				t.Fatal(err)
			}
			b.fill(private, 0o644, time.Now().Add(-time.Hour))
			b.fill(map[string]string{"sub/f": "brought", "sub/new": "new"}, 0o644, time.Now().Add(-time.Hour))
			if how == "with its own rule file" {
				b.fill(map[string]string{".resonateignore": "*.o\n"}, 0o644, time.Now().Add(-time.Hour))
			}
			if how == "stopped in the middle" {
				joinsStalled(b, a)
				b.start()
			} else {
				b.start()
				b.joins(a)
			}
			b.comes("sub/f", "the folder's")
			if !sendOnly {
				a.comes("sub/new", "new")
				settled(t, a, b)
			}
			theirs, _ := a.listing()
			ours, _ := b.listing()
			for path, content := range theirs {
				if content == "secret" {
					t.Errorf("the inviter has got %s", path)
				}
			}
			for path, want := range private {
				if ours[path] != want {
					t.Errorf("%s: got %q, want %q", path, ours[path], want)
				}
			}
		})
	}
}

func TestJoinWithLatestKeepsTheNewer(t *testing.T) {
	t.Parallel()
	latest := tuned(func(o *Options) { o.Folder.Policy = reconcile.KeepLatest })
	a := newMachine(t, "a", nil, latest, func(m *testNode) { m.fill(map[string]string{"f": "older"}, 0o644, time.Now().Add(-time.Hour)) })
	b := newMachine(t, "b", map[string]string{"f": "newer"}, latest)
	if _, err := b.Join(t.Context(), a.address(), a.invite(), func(p Preview) (bool, error) { return !p.Yields, nil }); err != nil {
		t.Fatal(err)
	}
	a.comes("f", "newer")
}

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/rpc"
	"net/rpc/jsonrpc"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/test/settle"
	"resonate/internal/ui/locate"
	"resonate/pkg/fs/safefs"
)

// envWine names Wine's loader. The script .ci/with-wine sets it, and WINEPREFIX.
const envWine = "RESONATE_TEST_WINE"

// windowsPrograms builds resonate.exe and user.exe in Wine's drive, and returns their directory.
var windowsPrograms = sync.OnceValues(func() (string, error) {
	dir := filepath.Join(os.Getenv("WINEPREFIX"), "drive_c", "resonate")
	build := exec.Command("go", "test", "-c", "-vet=off", "-trimpath", "-o", dir+"/resonate.exe", ".")
	build.Env = append(os.Environ(), "GOOS=windows", "GOARCH=amd64")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build for Windows: %w\n%s", err, out)
	}
	if err := os.Symlink("resonate.exe", dir+"/user.exe"); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", err
	}
	return dir, nil
})

// onDriveZ returns Wine's name for a path of Linux.
func onDriveZ(path string) string { return "Z:" + strings.ReplaceAll(path, "/", `\`) }

// A wineNode is a folder of a cluster on another machine, which runs Windows. Tests read its files directly, but change
// them only through user.exe, so that the rules of Windows on open files apply.
type wineNode struct {
	*daemon // for its folder and its log; it is never launched
	t       *testing.T
	user    *rpc.Client
}

// newWineCluster skips the test unless it runs in .ci/with-wine.
func newWineCluster(t *testing.T) *cluster {
	if os.Getenv(envWine) == "" {
		t.Skip("needs Wine: run it with .ci/full wine, or in .ci/with-wine")
	}
	return newCluster(t)
}

// joinFromWine has a new machine join a running daemon with an invitation. Its own daemon is not started.
func joinFromWine(t *testing.T, inviter *daemon) *wineNode {
	t.Helper()
	c := inviter.c
	w := &wineNode{t: t, daemon: &daemon{c: c, name: "windows", dir: c.root + "/windows", log: c.root + "/windows.log"}}
	programs, err := windowsPrograms()
	w.must(errors.Join(err, os.Mkdir(w.dir, 0o755)))
	home := onDriveZ(c.root + "/windows-home")
	cmd := exec.Command(os.Getenv(envWine), onDriveZ(programs+"/user.exe"), onDriveZ(w.dir),
		"XDG_STATE_HOME="+home+`\state`, "XDG_CONFIG_HOME="+home+`\config`, "XDG_RUNTIME_DIR="+home+`\run`,
		envLocks+"="+clusterLocks)
	calls, err1 := cmd.StdinPipe()
	results, err2 := cmd.StdoutPipe()
	w.must(errors.Join(err1, err2, cmd.Start()))
	w.user = jsonrpc.NewClient(struct {
		io.Reader
		io.WriteCloser
	}{results, calls})
	t.Cleanup(func() {
		w.user.Close()
		_ = cmd.Wait() // it ends the daemon first
		if t.Failed() {
			t.Logf("the log of the Windows node ends:\n%s", w.lastLines(30))
		}
		w.cleanup()
	})
	invitation, err := inviter.client.Invite(t.Context(), 10*time.Minute)
	w.must(err)
	w.run("join", fmt.Sprint("127.0.0.1:", inviter.lastPort()), invitation.Code, "-dir", onDriveZ(w.dir), "-no-daemon")
	return w
}

func (w *wineNode) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// try makes a call of user.exe.
func (w *wineNode) try(method string, c windowsCall) (r windowsResult, err error) {
	if err = w.user.Call("user."+method, &c, &r); err != nil {
		err = fmt.Errorf("%s %s on Windows: %w", method, c.Path, err)
	}
	return r, err
}

// do makes a call until it succeeds, since the daemon may have the file open for a moment.
func (w *wineNode) do(method string, c windowsCall) (r windowsResult) {
	w.t.Helper()
	w.c.until(time.Minute, func() (err error) {
		r, err = w.try(method, c)
		return err
	})
	return r
}

func (w *wineNode) write(path, text string) {
	w.t.Helper()
	w.do("Write", windowsCall{Path: path, Data: []byte(text)})
}

func (w *wineNode) rename(from, to string) {
	w.t.Helper()
	w.do("Rename", windowsCall{Path: from, To: to})
}

// run runs a command in the folder, and returns its output.
func (w *wineNode) run(args ...string) string {
	w.t.Helper()
	r, err := w.try("Run", windowsCall{Args: args})
	if err != nil || r.Code != exitDone {
		w.t.Fatalf("resonate %q on Windows: %v, exit code %d: %s", args, err, r.Code, r.Output)
	}
	return r.Output
}

// start starts the daemon, and waits until it answers or has ended.
func (w *wineNode) start(env ...string) {
	w.t.Helper()
	w.do("Start", windowsCall{
		Args: []string{"-dir", onDriveZ(w.dir), "-port", "0", "-hold", "off", "-log-level", "debug"}, Env: env, To: onDriveZ(w.log),
	})
	w.c.until(time.Minute, func() error {
		if _, err := w.status(); err != nil && !w.hasEnded() {
			return err
		}
		return nil
	})
}

func (w *wineNode) kill() { w.do("Kill", windowsCall{}) }

// stop ends the daemon as a user does.
func (w *wineNode) stop() {
	w.t.Helper()
	w.run("stop")
	w.c.until(time.Minute, func() error {
		if !w.hasEnded() {
			return errors.New("the Windows daemon still runs")
		}
		return nil
	})
}

func (w *wineNode) hasEnded() (ended bool) {
	w.must(w.user.Call("user.Ended", &windowsCall{}, &ended))
	return ended
}

func (w *wineNode) status() (s control.Status, err error) {
	err = w.user.Call("user.Status", &windowsCall{}, &s)
	return s, err
}

func (w *wineNode) settling(context.Context) (s settle.State, err error) {
	if w.c.revive != nil {
		w.c.revive()
	}
	err = w.user.Call("user.Settling", &windowsCall{}, &s)
	return s, err
}

// reports waits until status has a problem whose path or cause contains a text.
func (w *wineNode) reports(text string) {
	w.t.Helper()
	w.c.until(time.Minute, func() error {
		s, err := w.status()
		if err == nil && !strings.Contains(fmt.Sprint(s.Problems), text) {
			err = fmt.Errorf("the problems on Windows are %+v, want %q", s.Problems, text)
		}
		return err
	})
}

// mustAgree waits until all nodes have settled. Then Windows must have all that it can represent, and nothing else.
func (w *wineNode) mustAgree() {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), settle.Timeout)
	defer cancel()
	if err := settle.Await(ctx, append(w.c.nodes(), w.settling)...); err != nil {
		s, _ := w.status()
		w.c.explain()
		w.t.Fatalf("the nodes have not settled: %v; on Windows %q, problems %+v", err, s.State, s.Problems)
	}
	linux, windows := w.contents(w.c.daemons[0].dir), w.contents(w.dir)
	for _, path := range slices.Sorted(maps.Keys(linux)) {
		got, there := windows[path]
		if there && !bytes.Equal(got, linux[path]) || !there && mustBeOnWindows(path, linux) {
			w.t.Errorf("%q holds %.40q on Windows (exists: %v), and %.40q on Linux\n%s", path, got, there, linux[path], w.linesOf(path, 15))
		}
		delete(windows, path)
	}
	for path := range windows {
		w.t.Errorf("%q is only on Windows\n%s", path, w.linesOf(path, 15))
	}
}

// What contents returns for entries that are no files.
const aDirectory, aLink = "(a directory)", "(a link)"

// contents returns what each path of a folder holds.
func (w *wineNode) contents(dir string) map[string][]byte {
	all := map[string][]byte{}
	w.must(filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		switch rel, _ := filepath.Rel(dir, path); {
		case err != nil || rel == ".":
		case rel == locate.MarkerDir:
			return fs.SkipDir
		case e.IsDir():
			all[rel] = []byte(aDirectory)
		case e.Type() == fs.ModeSymlink:
			all[rel] = []byte(aLink)
		default:
			all[rel], err = os.ReadFile(path)
		}
		return err
	}))
	return all
}

// mustBeOnWindows reports whether Windows can represent a path of the Linux folder.
func mustBeOnWindows(path string, linux map[string][]byte) bool {
	if string(linux[path]) == aLink {
		return false
	}
	for ; path != "."; path = filepath.Dir(path) {
		if safefs.CheckWindowsName(filepath.Base(path)) != nil {
			return false
		}
		for other := range linux {
			if other != path && strings.EqualFold(other, path) {
				return false
			}
		}
	}
	return true
}

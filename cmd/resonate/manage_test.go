package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/test/level"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/web"
)

// A pageUser is a user without systemd who has run resonate web, and makes the page's requests.
type pageUser struct {
	t           *testing.T
	home        string
	web         *exec.Cmd
	base, token string
}

func newPageUser(t *testing.T) *pageUser {
	u := &pageUser{t: t, home: scratch(t)}
	u.write(".config/resonate/machine/settings.toml", "port = 0\nweb = 0\n")
	t.Cleanup(func() { stopFolders(u.home) })
	u.openPage(u.command("web"))
	return u
}

func (u *pageUser) path(name string) string { return filepath.Join(u.home, name) }

func (u *pageUser) command(args ...string) *exec.Cmd {
	cmd := exec.Command("resonate", args...)
	cmd.Dir, cmd.Env = u.home, []string{"HOME=" + u.home, "GORACE=atexit_sleep_ms=0", envLocks + "=" + clusterLocks}
	return cmd
}

// openPage starts resonate web, and redeems its link.
func (u *pageUser) openPage(cmd *exec.Cmd) {
	u.t.Helper()
	u.web = cmd
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		u.t.Fatal(err)
	}
	u.t.Cleanup(u.closePage)
	secret := ""
	for lines := bufio.NewScanner(out); secret == "" && lines.Scan(); {
		u.base, secret, _ = strings.Cut(strings.TrimSpace(lines.Text()), "/#")
	}
	var entered struct{ Token string }
	if failed := u.request("POST", "/enter", secret, &entered); failed != "" {
		u.t.Fatal(failed)
	}
	u.token = entered.Token
}

func (u *pageUser) closePage() {
	_ = u.web.Process.Signal(syscall.SIGTERM) // it may be closed already
	_ = u.web.Wait()
}

// request returns the message and the remedy of a failure, or "".
func (u *pageUser) request(method, target, body string, into any) string {
	u.t.Helper()
	req, err := http.NewRequest(method, u.base+target, strings.NewReader(body))
	if err != nil {
		u.t.Fatal(err)
	}
	req.Close = true
	req.Header.Set("Authorization", "Bearer "+u.token)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		u.t.Fatal(err)
	}
	defer resp.Body.Close()
	data, _ := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return resp.Status + " " + string(data)
	}
	if err := json.Unmarshal(data, &into); err != nil {
		u.t.Fatalf("%s: %v in %q", target, err, data)
	}
	return ""
}

// try calls a route such as "POST add" with pairs of names and values.
func (u *pageUser) try(route string, into any, pairs ...string) string {
	u.t.Helper()
	form := url.Values{}
	for pair := range slices.Chunk(pairs, 2) {
		form.Add(pair[0], pair[1])
	}
	method, name, _ := strings.Cut(route, " ")
	if method == "GET" {
		return u.request(method, "/manage/"+name+"?"+form.Encode(), "", into)
	}
	return u.request(method, "/manage/"+name, form.Encode(), into)
}

func (u *pageUser) do(route string, into any, pairs ...string) {
	u.t.Helper()
	if failed := u.try(route, into, pairs...); failed != "" {
		u.t.Fatalf("%s %q: %s", route, pairs, failed)
	}
}

func (u *pageUser) fails(want, route string, pairs ...string) {
	u.t.Helper()
	if got := u.try(route, nil, pairs...); !strings.Contains(got, want) {
		u.t.Errorf("%s %q: got %q, want a failure with %q", route, pairs, got, want)
	}
}

func (u *pageUser) write(name, text string) {
	u.t.Helper()
	_ = os.MkdirAll(filepath.Dir(u.path(name)), 0o755) // WriteFile reports it
	if err := os.WriteFile(u.path(name), []byte(text), 0o644); err != nil {
		u.t.Fatal(err)
	}
}

func (u *pageUser) until(condition func() error) {
	u.t.Helper()
	if err := eventually(time.Minute, condition); err != nil {
		u.t.Fatal(err)
	}
}

// gets waits until a file contains the text.
func (u *pageUser) gets(name, text string) {
	u.t.Helper()
	u.until(func() error {
		if got, err := os.ReadFile(u.path(name)); !strings.Contains(string(got), text) {
			return fmt.Errorf("%s: got %q, %v, want %q in it", name, got, err, text)
		}
		return nil
	})
}

func (u *pageUser) lacks(names ...string) {
	u.t.Helper()
	for _, name := range names {
		if found, _ := filepath.Glob(u.path(name)); len(found) > 0 {
			u.t.Errorf("%q exists, want none", found)
		}
	}
}

// status waits for the daemon of a folder.
func (u *pageUser) status(name string) (st *control.Status) {
	u.t.Helper()
	u.until(func() (err error) {
		st, err = locate.Status(context.Background(), u.path(name))
		return err
	})
	return st
}

// serve runs the daemon of a folder as in a terminal, on loopback.
func (u *pageUser) serve(name string, flags ...string) {
	u.t.Helper()
	_ = os.Mkdir(u.path(name), 0o755) // it may exist
	cmd := u.command(append([]string{"-dir", name, "-listen", "127.0.0.1"}, flags...)...)
	if err := cmd.Start(); err != nil {
		u.t.Fatal(err)
	}
	u.t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may be stopped already
		_ = cmd.Wait()
	})
	u.status(name)
}

// onLoopback configures a future folder not to listen beyond this machine.
func (u *pageUser) onLoopback(name string) {
	u.write(".config/resonate/"+name+".toml", "dir = '~/"+name+"'\nlisten = '127.0.0.1'\nport = 0\n")
}

func (u *pageUser) invite(name string) (address, code string) {
	u.t.Helper()
	var made control.Invitation
	out, err := u.command("invite", "-json", name).Output()
	if err != nil || json.Unmarshal(out, &made) != nil {
		u.t.Fatalf("invite: %q, %v", out, err)
	}
	return made.Addresses[0], made.Code
}

func TestPageAddsStopsAndRemovesAFolder(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	u := newPageUser(t)
	u.write("docs/kept", "text")
	u.write("docs/private/secret", "text")
	u.write(".config/resonate/docs.toml", `dir = "/another/docs"`)
	u.do("POST add", nil, "path", "~/docs", "exclude", "./private")
	u.fails("already synced", "POST add", "path", "docs")
	u.fails("resonate remove", "POST add", "path", "docs/inner")
	u.fails("resonate remove", "POST add", "path", "docs/missing/below")
	u.fails("not a synced folder", "POST start", "path", "other")
	u.lacks("docs/inner", "docs/missing", "other", ".config/resonate/inner.toml")

	started := u.status("docs").Started
	u.closePage()
	u.openPage(u.command("web"))
	u.fails("invalid value", "POST settings", "path", "docs", "max-send", "fast")
	u.fails("cannot be changed", "POST settings", "path", "docs", "listen", "127.0.0.1")
	u.do("POST settings", nil, "path", "docs", "max-send", "1MiB")
	var log web.Log
	if u.do("GET log", &log, "path", "docs"); !strings.Contains(strings.Join(log.Lines, "\n"), "changed=max-send") {
		t.Errorf("got the log %+v, want the new limit in it", log)
	}
	if st := u.status("docs"); !st.Hosted || !st.Started.Equal(started) {
		t.Errorf("after the page was closed and a limit was set: got %+v, want the same node in the host", st)
	}
	if out, _ := u.command("ignore", "-dir", "docs").Output(); !strings.Contains(string(out), "/private") {
		t.Errorf("got the patterns %q, want /private", out)
	}

	u.do("POST stop", nil, "path", "docs")
	u.do("POST start", nil, "path", "docs")
	var settings web.Settings
	if u.do("GET settings", &settings, "path", "docs"); settings["max-send"] != "1MiB" || u.status("docs").Started.Equal(started) {
		t.Errorf("got %v, want a new daemon with the limit of 1MiB", settings)
	}
	u.do("POST remove", nil, "path", "docs")
	u.gets("docs/kept", "text")
	u.gets(".config/resonate/docs.toml", "/another/docs")
	u.lacks("docs/.resonate/marker", ".config/resonate/docs-2.toml", ".local/state/resonate/*/members", ".local/state/resonate/*/place")
}

func TestPageJoinsAfterAPreview(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	a, b := newPageUser(t), newPageUser(t)
	a.write("docs/from-a", "a")
	b.write("docs/from-b", "b")
	a.serve("docs", "-port", "0")
	address, code := a.invite("docs")
	stranger := newPageUser(t) // any port of a would lead to docs
	stranger.serve("other", "-port", "0")
	b.onLoopback("docs")
	b.fails("code", "POST join", "path", "new", "address", stranger.status("other").Listen, "code", code)
	var joined web.Joined
	b.do("POST join", &joined, "path", "docs", "address", address, "code", code)
	if p := joined.Preview; p == nil || !slices.Equal(p.OnlyHere.Examples, []string{"from-b"}) || p.OnlyThere.Count != 1 {
		t.Fatalf("got the preview %+v, want one file on each side", p)
	}
	b.lacks("new", "docs/.resonate", "docs/from-a", ".local/state/resonate/*/members", ".local/state/resonate/*/place", ".config/resonate/new.toml")
	b.do("POST join", nil, "path", "docs", "address", address, "code", code, "merge", "true")
	a.gets("docs/from-b", "b")
	b.gets("docs/from-a", "a")

	var removed web.Removed
	if b.do("POST remove", &removed, "path", "docs"); removed.Forget != "" {
		t.Errorf("got %+v, want the connected peer to know of the removal", removed)
	}
	a.gets("docs/from-b", "b")
	b.gets("docs/from-a", "a")
}

func TestPageRestartsAFolderWithItsFlags(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	u := newPageUser(t)
	u.serve("first", "-port", "0")
	taken := u.status("first").Listen
	u.serve("second", "-port", "0", "-mode", "receive", "-peer", taken)
	u.do("POST stop", nil, "path", "second")
	u.do("POST start", nil, "path", "second")
	u.write("first/file", "text")
	u.gets("second/file", "text")
	u.gets(".config/resonate/second.toml", taken)
	if mode := u.status("second").Mode; mode != "receive" {
		t.Errorf("got mode %q, want receive", mode)
	}

	_, port, _ := strings.Cut(taken, ":")
	u.write(".config/resonate/third.toml", "dir = '~/third'\nport = "+port)
	u.fails("in use", "POST add", "path", "third")
	u.lacks("third", ".local/state/resonate/logs/third.log")
}

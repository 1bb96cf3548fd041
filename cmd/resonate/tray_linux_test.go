package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"resonate/internal/daemon/config"
	"resonate/internal/daemon/host"
)

// A trayUser is a machine with a host. Only the laptop has the desktop's session.
type trayUser struct {
	p    *panel
	home string
	env  []string
}

// xdgOpen stands in for the browser and the file manager. It records a directory's path, and a file's content.
const xdgOpen = `#!/bin/sh
if [ -d "$1" ]; then printf %s "$1"; else cat "$1"; fi >~/opening && mv ~/opening ~/opened
`

func newTrayUser(p *panel, name string) *trayUser {
	u := &trayUser{p: p, home: scratch(p.t)}
	u.env = []string{"HOME=" + u.home, "PATH=" + u.home + "/bin:" + os.Getenv("PATH"), "DBUS_SYSTEM_BUS_ADDRESS=disabled:"}
	if name == "laptop" {
		u.env = append(u.env, "DBUS_SESSION_BUS_ADDRESS="+os.Getenv("DBUS_SESSION_BUS_ADDRESS"))
	}
	u.write("bin/xdg-open", xdgOpen)
	p.check(os.Chmod(u.home+"/bin/xdg-open", 0o755))
	p.t.Cleanup(func() { stopFolders(u.home) })
	u.run("config", "set", "-machine", "name="+name, "listen=127.0.0.1")
	return u
}

func (u *trayUser) command(args ...string) *exec.Cmd {
	cmd := exec.Command("resonate", args...)
	cmd.Env, cmd.Dir = u.env, u.home
	return cmd
}

func (u *trayUser) run(args ...string) string {
	u.p.t.Helper()
	out, err := u.command(args...).CombinedOutput()
	if err != nil {
		u.p.t.Fatalf("resonate %q: %v\n%s", args, err, out)
	}
	return string(out)
}

func (u *trayUser) write(name, text string) {
	path := filepath.Join(u.home, name)
	u.p.check(errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)))
}

func (u *trayUser) has(name, want string) {
	u.p.t.Helper()
	u.p.until(name, func() error {
		if got, err := os.ReadFile(filepath.Join(u.home, name)); err != nil || string(got) != want {
			return fmt.Errorf("it has %.40q (%v), want %.40q", got, err, want)
		}
		return nil
	})
}

// opened waits for xdg-open, and returns its record.
func (u *trayUser) opened() string {
	u.p.t.Helper()
	var text []byte
	u.p.until("something is opened", func() (err error) {
		text, err = os.ReadFile(u.home + "/opened")
		return err
	})
	u.p.check(os.Remove(u.home + "/opened"))
	return string(text)
}

// opensPage wants the browser to get a valid link to a place.
func (u *trayUser) opensPage(want string) {
	u.p.t.Helper()
	opened := html.UnescapeString(u.opened())
	link := regexp.MustCompile(`(http://[^#]*)#(\w+)(.*)">`).FindStringSubmatch(opened)
	if link == nil || link[3] != want {
		u.p.t.Fatalf("%q was opened, want the page at %s", opened, want)
	}
	browser := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := browser.Post(link[1]+"enter", "text/plain", strings.NewReader(link[2]))
	u.p.check(err)
	if resp.Body.Close(); resp.StatusCode != http.StatusOK {
		u.p.t.Errorf("the link %s: got %s, want to be signed in", link[0], resp.Status)
	}
}

// trayFolder has what menus, markup and shells would interpret.
const trayFolder = "my_R&D <b>$(x)"

func (u *trayUser) place(tab string) string {
	return "/" + url.PathEscape(filepath.Join(u.home, trayFolder)) + "/" + tab + "/"
}

func trayPair(p *panel) (desktop, laptop *trayUser) {
	desktop, laptop = newTrayUser(p, "desktop"), newTrayUser(p, "laptop")
	desktop.write(trayFolder+"/<i>letter.odt", "first")
	desktop.run("start", trayFolder)
	join := regexp.MustCompile(`resonate join \S*(:\d+) (\S+)`).FindStringSubmatch(desktop.run("invite", "-dir", trayFolder))
	laptop.run("join", "127.0.0.1"+join[1], join[2], "-dir", trayFolder, "-no-daemon")
	laptop.run("start", trayFolder)
	return desktop, laptop
}

func (u *trayUser) offers(folder string) func() error {
	return func() error { return u.command("offer", "laptop", "-dir", folder).Run() }
}

// startTray returns a channel that gets the result of the process.
func (u *trayUser) startTray() <-chan error {
	cmd := u.command("tray", "-if-folders")
	cmd.Stderr = os.Stderr
	u.p.check(cmd.Start())
	exited := make(chan error, 1)
	go func() {
		defer close(exited)
		exited <- cmd.Wait()
	}()
	u.p.t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // it may have exited
		<-exited
	})
	return exited
}

// awaitExit wants a tray to end without an error.
func (p *panel) awaitExit(exited <-chan error) {
	p.t.Helper()
	p.until("the tray ends", func() error {
		select {
		case err := <-exited:
			p.check(err)
			return nil
		default:
			return errors.New("it is still running")
		}
	})
}

func (u *trayUser) killHost() {
	st, err := host.Of(config.Homes{State: u.home + "/.local/state", Config: u.home + "/.config"}).Status(u.p.t.Context())
	u.p.check(err)
	u.p.check(syscall.Kill(st.PID, syscall.SIGKILL))
}

// TestTrayOnDesktop shows each state of the icon, and clicks each entry of its menu.
func TestTrayOnDesktop(t *testing.T) {
	p := newPanel(t)
	desktop, laptop := trayPair(p)
	first := laptop.startTray()
	p.shows("in sync", "Everything is in sync")

	t.Log("a second tray takes over")
	second := laptop.startTray()
	p.awaitExit(first)
	p.shows("in sync", "Everything is in sync")

	p.choose("my__R&D <b>$(x) – In sync")
	if got, want := laptop.opened(), filepath.Join(laptop.home, trayFolder); got != want {
		t.Errorf("%q was opened, want %q", got, want)
	}
	p.choose("Open the page")
	laptop.opensPage("/")
	p.choose("Pause syncing")
	p.shows("paused", "1 folder is paused")
	p.choose("Resume syncing")
	p.shows("in sync", "Everything is in sync")

	laptop.run("config", "set", "-machine", "max-recv=20kB")
	large := make([]byte, 8<<20)
	rand.Read(large)
	desktop.write(trayFolder+"/large", string(large))
	p.shows("working", "Syncing…")
	laptop.run("config", "set", "-machine", "max-recv=0")
	laptop.has(trayFolder+"/large", string(large))

	desktop.run("stop", "-all")
	p.shows("idle", "Not connected to desktop")
	laptop.write(trayFolder+"/<i>letter.odt", "from the laptop")
	p.shows("only here", "Not connected to desktop")
	desktop.write(trayFolder+"/<i>letter.odt", "from the desktop")
	desktop.run("start", "-all")
	p.notifies("conflict", trayFolder+": a file was changed on two machines at once | All versions are kept. Choose one, or merge them.")
	laptop.opensPage(laptop.place("conflicts"))
	p.shows("needs you", "1 thing needs your attention")
	p.choose("my__R&D <b>$(x): 1 unresolved conflict")
	laptop.opensPage(laptop.place("conflicts"))
	laptop.run("conflicts", "resolve", trayFolder, "-keep", "newer")
	p.awaitIcon("in sync", false)

	t.Log("the host is killed, and started again")
	laptop.killHost()
	p.awaitIcon("needs you", false)
	p.choose("my__R&D <b>$(x): 1 folder is stopped")
	laptop.opensPage("/")
	laptop.run("start", "-all")
	p.awaitIcon("in sync", false)

	t.Log("the panel is restarted")
	p.run("xfce4-panel", "--quit")
	p.awaitIcon("none", true)
	again := exec.Command("sh", "-c", "xfce4-panel --disable-wm-check &") // it ends with the desktop
	p.check(again.Run())
	p.awaitIcon("in sync", false)
	p.choose("Close the icon")
	p.awaitExit(second)
	p.awaitIcon("none", false)
}

// TestNotificationsOnDesktop wants each notification once: from the tray if one runs, and otherwise from the host.
func TestNotificationsOnDesktop(t *testing.T) {
	p := newPanel(t)
	desktop, laptop := trayPair(p)
	desktop.write("Music/a", "a")
	desktop.run("start", "Music")
	p.until("the machines know each other", desktop.offers("Music"))
	p.notifies("without a tray", "desktop offers the folder Music | Nothing is shared until you accept it.\nSee: resonate web -open")

	t.Log("the tray does not repeat that")
	laptop.startTray()
	p.awaitIcon("needs you", false)
	p.choose("desktop offers the folder Music")
	laptop.opensPage("/")
	laptop.run("offers", "decline", "Music")

	const letter = trayFolder + "/<i>letter.odt"
	laptop.has(letter, "first")
	open, err := os.OpenFile(filepath.Join(laptop.home, letter), os.O_RDWR, 0)
	p.check(err)
	defer open.Close()
	desktop.write(letter, "second")
	p.notifies("waiting", trayFolder+": <i>letter.odt has a newer version | Close &lt;i&gt;letter.odt to get desktop's version.")
	laptop.opensPage(laptop.place("files"))
	open.Close()
	laptop.has(letter, "second")

	t.Log("the laptop is removed while it is off")
	laptop.run("stop", "-all")
	desktop.run("machines", "remove", "laptop", "-yes")
	laptop.run("start", "-all")
	p.notifies("removed", trayFolder+": this machine was removed | The files stay, but no longer sync. To continue, remove the folder here, and join it again.")
	laptop.opensPage(laptop.place("files"))
}

// TestSetupOnDesktop installs, logs in, and uninstalls.
func TestSetupOnDesktop(t *testing.T) {
	p := newPanel(t)
	u := newTrayUser(p, "laptop")
	program := filepath.Join(u.home, `my "$tools" \`, "resonate")
	exe, err := os.Executable()
	p.check(errors.Join(err, os.Mkdir(filepath.Dir(program), 0o755)))
	p.run("cp", exe, program)
	asUser := func(args ...string) {
		t.Helper()
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Env = u.env
		p.check(cmd.Run())
	}
	asUser(program, "desktop", "install")
	p.awaitIcon("idle", false)
	u.run("tray", "-if-folders") // it exits, because there is no folder
	p.choose("Close the icon")
	p.awaitIcon("none", false)

	u.write("Notes/a", "a")
	u.run("start", "Notes")
	asUser("gio", "launch", u.home+"/.config/autostart/resonate-tray.desktop")
	p.awaitIcon("only here", false)

	u.run("desktop", "uninstall")
	p.awaitIcon("none", false)
	if left := p.run("find", u.home+"/.config/autostart", u.home+"/.local/share", "-type", "f"); len(left) > 0 {
		t.Errorf("uninstall has left:\n%s", left)
	}
}

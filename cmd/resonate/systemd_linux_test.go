package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"resonate/internal/daemon/service"
	"resonate/internal/test/level"
	"resonate/pkg/sys/process"
)

// A userSession is a systemd that runs services of a user without privileges, as it would after a login.
type userSession struct {
	t    *testing.T
	root string // has bin/resonate, and home
	user int32
	pid  int // of a process in the session's namespaces
}

// The numbers above sessionUser are nobody's. Each session has its own, because that names its control group.
const sessionUser = 12320

var sessions atomic.Int32

// newUserSession starts one. It takes root, systemd, and control groups.
func newUserSession(t *testing.T) *userSession {
	t.Helper()
	needRoot(t)
	for _, tool := range []string{"systemctl", "unshare", "nsenter", "setpriv"} {
		if _, err := exec.LookPath(tool); err != nil {
			level.Unable(t, err.Error())
		}
	}
	u := &userSession{t: t, root: scratch(t), user: sessionUser + sessions.Add(1)}
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	program, err := os.ReadFile(exe)
	err = errors.Join(err, os.Chmod(u.root, 0o755), os.MkdirAll(u.root+"/bin", 0o755), os.MkdirAll(u.root+"/home", 0o755),
		os.WriteFile(u.root+"/bin/resonate", program, 0o755))
	if err != nil {
		t.Fatal(err)
	}
	log, err := os.Create(u.root + "/systemd.log")
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	cmd := exec.Command("unshare", "--mount", "sh", "testdata/user-systemd.sh", u.root, fmt.Sprint(u.user))
	cmd.Stderr, cmd.SysProcAttr = log, process.Background.Attributes()
	hold, err1 := cmd.StdinPipe()
	up, err2 := cmd.StdoutPipe()
	if err := errors.Join(err1, err2, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		hold.Close()
		_ = cmd.Wait()
	})
	if _, err := io.ReadFull(up, make([]byte, 3)); err != nil {
		text, _ := os.ReadFile(u.root + "/systemd.log")
		level.Unable(t, fmt.Sprintf("no systemd can be run for a user: %s", text))
	}
	u.pid = cmd.Process.Pid
	u.until("the session is up", func() error {
		// It is "degraded" if any unit has failed, such as one that a file manager's package has installed.
		out, _ := u.run("systemctl", "--user", "is-system-running")
		if state := strings.TrimSpace(out); state != "running" && state != "degraded" {
			return fmt.Errorf("it is %s", out)
		}
		return nil
	})
	return u
}

// command is a command line of the user.
func (u *userSession) command(args ...string) *exec.Cmd {
	cmd := exec.Command("nsenter", "--mount", "-t", fmt.Sprint(u.pid), "setpriv", "--reuid", fmt.Sprint(u.user),
		"--regid", fmt.Sprint(u.user), "--clear-groups", "env", "-i", "-C", u.home(), "HOME="+u.home(), "PATH="+u.root+"/bin:/usr/bin:/bin",
		fmt.Sprintf("XDG_RUNTIME_DIR=/run/user/%d", u.user), "GORACE=atexit_sleep_ms=0")
	cmd.Args = append(cmd.Args, args...)
	return cmd
}

// run runs it, and returns what it printed, and its exit code.
func (u *userSession) run(args ...string) (string, int) {
	u.t.Helper()
	cmd := u.command(args...)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	err := cmd.Run()
	if cmd.ProcessState == nil {
		u.t.Fatal(err)
	}
	return out.String(), cmd.ProcessState.ExitCode()
}

// want runs a command line, given in words, and wants its exit code, and that its output matches all of the patterns.
func (u *userSession) want(code int, words string, patterns ...string) string {
	u.t.Helper()
	out, got := u.run(strings.Fields(words)...)
	if got != code {
		u.t.Errorf("%s: got exit code %d, want %d:\n%s", words, got, code, out)
	}
	for _, p := range patterns {
		if !regexp.MustCompile("(?m)" + p).MatchString(out) {
			u.t.Errorf("%s: got %q, want %q in it", words, out, p)
		}
	}
	return out
}

func (u *userSession) home() string { return filepath.Join(u.root, "home") }

// put writes a file of the user's.
func (u *userSession) put(name, text string) {
	u.t.Helper()
	full := filepath.Join(u.home(), name)
	cmd := u.command("sh", "-c", `mkdir -p "${1%/*}" && cat >"$1"`, "sh", full)
	cmd.Stdin = strings.NewReader(text)
	if out, err := cmd.CombinedOutput(); err != nil {
		u.t.Fatalf("write %s: %v: %s", full, err, out)
	}
}

// get reads one, "" if it is not there.
func (u *userSession) get(name string) string {
	u.t.Helper()
	text, err := os.ReadFile(filepath.Join(u.home(), name))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		u.t.Fatal(err)
	}
	return string(text)
}

// property is one of a unit's.
func (u *userSession) property(unit, name string) string {
	out, _ := u.run("systemctl", "--user", "show", unit, "--value", "--property="+name)
	return strings.TrimSpace(out)
}

// until waits for a condition.
func (u *userSession) until(what string, condition func() error) {
	u.t.Helper()
	if err := eventually(time.Minute, condition); err != nil {
		text, _ := os.ReadFile(u.root + "/systemd.log")
		u.t.Fatalf("%s: not after 30 s: %v\n%s", what, err, text[max(0, len(text)-3000):])
	}
}

// becomes waits until a unit's property matches.
func (u *userSession) becomes(unit, name, pattern string) {
	u.t.Helper()
	u.until(unit+" "+name, func() error {
		if got := u.property(unit, name); !regexp.MustCompile(pattern).MatchString(got) {
			return fmt.Errorf("it is %q, want %q", got, pattern)
		}
		return nil
	})
}

// TestServiceUnderSystemd runs the service under a real systemd. The units must have their intended effect, and the
// daemon must work under them.
func TestServiceUnderSystemd(t *testing.T) {
	level.E2E(t)
	if testing.Short() {
		t.Skip("takes half a minute")
	}
	t.Parallel()
	u := newUserSession(t)
	const unit, config = "resonate@my-notes.service", ".config/resonate/my-notes.toml"
	u.put("my+notes/a", "a")

	// It is installed with the given flags, and is ready when install returns.
	u.want(0, "resonate service install -dir my+notes -port 0", "wrote .*/home/"+config, "wrote .*/home/.config/systemd/user/resonate@.service",
		unit+" is enabled and active: ", "resonate service logs -name my-notes", "loginctl enable-linger")
	u.want(0, "resonate service status -name my-notes", "^service +"+unit+`: active \(running\), enabled$`, "^daemon +alone, 1 file, 1 B$", "^logout +stops the service")
	u.want(0, "resonate service status -dir my+notes -json", `"active": "active"`, `"state": "alone"`)
	u.want(0, "resonate service install -dir my+notes", "is enabled and active")
	u.want(1, "resonate service install -dir my+notes -port 5", "the file exists, and does not have -port = 5")

	// A ProxyCommand would inherit any restriction.
	pid := u.property(unit, "MainPID")
	status, err := os.ReadFile("/proc/" + pid + "/status")
	if err != nil || !strings.Contains(string(status), "NoNewPrivs:\t0\n") {
		t.Errorf("the daemon is confined: %v\n%s", err, status)
	}
	u.syncs(u.home() + "/my+notes")
	u.becomes(unit, "StatusText", "^in sync, 3 files, .*, 1 of 1 peer$")

	// It reloads its configuration. An error in that is reported, and stops nothing.
	good := u.get(config)
	u.put(config, good+"log-level = \"debug\"\n")
	u.want(0, "systemctl --user reload "+unit)
	u.becomes(unit, "ActiveState", "^active$")
	u.put(config, good+"log-level = \"loud\"\n")
	u.want(0, "systemctl --user reload "+unit)
	u.becomes(unit, "StatusText", `; invalid configuration, keeping the previous settings: .*my-notes.toml:\d+: log-level: invalid value "loud"`)
	u.becomes(unit, "ActiveState", "^active$")
	u.put(config, good)
	u.want(0, "systemctl --user reload "+unit)
	u.becomes(unit, "StatusText", "(peer|alone|away|connected).*$")
	if now := u.property(unit, "MainPID"); now != pid {
		t.Errorf("after reloads the daemon is %s, want %s still", now, pid)
	}

	// A stopped service stays stopped, and the advice starts it as a service.
	u.want(0, "resonate stop my+notes", "start it with: resonate start .*my[+]notes'?$")
	u.becomes(unit, "ActiveState", "^inactive$")
	u.want(5, "resonate status my+notes", "start it with: resonate start .*my[+]notes'?$")
	u.put(".config/systemd/user/"+unit+".d/own.conf", "[Service]\nNice=1\n") // so it does not move into the host
	u.want(0, "systemctl --user daemon-reload")
	u.want(0, "resonate start my+notes", "syncs as the service "+unit+" .in a process of its own: you have changed its unit")
	u.changesSettings(unit, config, good)

	u.restarts(unit)
	u.ends(unit, config, good)
	u.mounts(config, good)
	u.takesOver()
}

// changesSettings sets the direction of a running service. systemd does not take the new node for a restart.
func (u *userSession) changesSettings(unit, config, text string) {
	u.t.Helper()
	pid := u.property(unit, "MainPID")
	u.want(0, "resonate config set -dir my+notes mode=receive")
	u.want(0, "resonate status my+notes", "^mode +receive-only")
	u.put(config, text)
	u.want(0, "resonate status my+notes -json", `"restart": \[\s+"mode"`)
	u.want(0, "resonate start my+notes")
	u.want(0, "resonate status my+notes -json", `"mode": "both"`)
	u.becomes(unit, "SubState", "^running$")
	if now := u.property(unit, "MainPID"); now != pid {
		u.t.Errorf("after changes of the mode the daemon is %s, want %s still", now, pid)
	}
}

// takesOver installs a service on the folder of a running daemon. The service continues with that daemon's flags.
func (u *userSession) takesOver() {
	u.t.Helper()
	u.want(0, "resonate service install -dir other", "^stopped the daemon with pid [0-9]+: the service takes over$", "^resonate@other.service is enabled and active: ")
	if got := u.get(".config/resonate/other.toml"); !regexp.MustCompile(`(?m)^port = 0$`).MatchString(got) || !regexp.MustCompile(`(?m)^peer = \["127\.`).MatchString(got) {
		u.t.Errorf("the service was not informed what the daemon was:\n%s", got)
	}
	u.want(0, "resonate service uninstall -dir other")
}

// mounts has the unit for the mount run the daemon: it is free to have fusermount3 mount, and the mount would be seen.
func (u *userSession) mounts(config, text string) {
	u.t.Helper()
	const unit = "resonate-mount@my-notes.service"
	template, err := service.Mount.Text(u.root + "/bin/resonate")
	if err != nil {
		u.t.Fatal(err)
	}
	u.put(config, text)
	u.put(".config/systemd/user/"+service.Mount.File(), template)
	u.want(0, "systemctl --user daemon-reload")
	u.want(0, "systemctl --user start "+unit)
	pid := u.property(unit, "MainPID")
	status, err := os.ReadFile("/proc/" + pid + "/status")
	if err != nil || !strings.Contains(string(status), "NoNewPrivs:\t0\n") || !strings.Contains(string(status), "Seccomp:\t0\n") {
		u.t.Errorf("the daemon is confined: %v\n%s", err, status)
	}
	own, err1 := os.Readlink("/proc/" + pid + "/ns/mnt")
	session, err2 := os.Readlink(fmt.Sprintf("/proc/%d/ns/mnt", u.pid))
	if err := errors.Join(err1, err2); err != nil || own != session {
		u.t.Errorf("the daemon is in the mount namespace %s, the session in %s: %v", own, session, err)
	}
	u.want(0, "systemctl --user try-restart resonate*") // the upgrade step of docs/upgrade.md
	if now := u.property(unit, "MainPID"); now == pid || now == "0" {
		u.t.Errorf("after the restart the daemon is %s, want another than %s", now, pid)
	}
	u.want(0, "systemctl --user stop "+unit)
}

// meet runs a daemon for the folder dir, which dials the node of another folder.
func (u *userSession) meet(folder, dir string) {
	u.t.Helper()
	out := u.want(0, "resonate status -json -dir "+folder)
	listen := regexp.MustCompile(`"listen": "([^"]+)"`).FindStringSubmatch(out)
	other := u.command("resonate", "-dir", u.home()+"/"+dir, "-port", "0", "-peer", listen[1])
	other.Args = slices.Insert(other.Args, slices.Index(other.Args, "setpriv")+1, "--pdeathsig", "KILL")
	if err := other.Start(); err != nil {
		u.t.Fatal(err)
	}
	u.t.Cleanup(func() {
		_ = other.Process.Kill()
		_ = other.Wait()
	})
}

// syncs has another daemon of the user meet the service's, and files go both ways.
func (u *userSession) syncs(folder string) {
	u.t.Helper()
	u.put("other/b", "b")
	u.meet(folder, "other")
	u.put("my+notes/c", "c")
	for _, name := range []string{"my+notes/b", "other/a", "other/c"} {
		u.until(name, func() error {
			if _, err := os.Stat(filepath.Join(u.home(), name)); err != nil {
				return err
			}
			return nil
		})
	}
}

// restarts makes the daemon hang, and then crash. systemd restarts it each time.
func (u *userSession) restarts(unit string) {
	u.t.Helper()
	u.put(".config/systemd/user/"+unit+".d/soon.conf", "[Service]\nWatchdogSec=5s\nTimeoutAbortSec=1s\nRestartSec=100ms\n")
	u.want(0, "systemctl --user daemon-reload")
	u.want(0, "systemctl --user restart "+unit)
	for i, signal := range []string{"STOP", "QUIT", "KILL"} {
		pid := u.property(unit, "MainPID")
		u.want(0, "kill -"+signal+" "+pid)
		u.becomes(unit, "NRestarts", fmt.Sprint("^", i+1, "$"))
		u.becomes(unit, "SubState", "^running$")
		u.becomes(unit, "StatusText", "^[a-z ]+, 3 files")
		if now := u.property(unit, "MainPID"); now == pid || now == "0" {
			u.t.Errorf("after SIG%s the daemon is %s, want another than %s", signal, now, pid)
		}
	}
	u.want(0, "resonate service status -name my-notes", "restarted 3 times")
}

// ends starts the daemon with a configuration that cannot be right, which is not tried again; and uninstalls it.
func (u *userSession) ends(unit, config, good string) {
	u.t.Helper()
	u.put(config, good+"prot = 1\n")
	u.want(1, "systemctl --user restart "+unit)
	u.becomes(unit, "ActiveState", "^failed$")
	if got := u.property(unit, "NRestarts"); got != "0" {
		u.t.Errorf("a daemon whose configuration is wrong was started %s times again", got)
	}
	u.want(5, "resonate service status -name my-notes", `: failed \(failed\), enabled, last failure: exit-code`,
		`its last status: failed: .*toml:\d+: prot: unknown key`, "resonate service logs -name my-notes")
	u.want(0, "resonate service uninstall -dir my+notes", unit+" is stopped and disabled", "removed .*/resonate@.service$",
		"my-notes.toml: it was not written by install, or was edited", "kept .*my[+]notes, with")
	u.want(1, "resonate service uninstall -dir my+notes -name my-notes", "there is no such service")

	// As install wrote it, the configuration goes with the service.
	u.put(config, good)
	u.want(0, "resonate service install -dir my+notes", "wrote .*resonate@.service", "is enabled and active")
	u.want(0, "resonate service uninstall -dir my+notes", "removed .*my-notes.toml$")
	for _, name := range []string{config, ".config/systemd/user/resonate@.service", ".config/systemd/user/default.target.wants/" + unit} {
		if _, err := os.Lstat(filepath.Join(u.home(), name)); !errors.Is(err, os.ErrNotExist) {
			u.t.Errorf("%s is left: %v", name, err)
		}
	}
	if u.get("my+notes/a") != "a" {
		u.t.Error("the folder was touched")
	}
}

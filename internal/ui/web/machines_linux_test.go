//go:build browser

package web_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/test/level"
)

// within bounds every wait. Only a failing test takes that long.
const within = 3 * time.Minute

// need returns the path of a program. If it is missing, the test is skipped, or fails in CI.
func need(t *testing.T, program string) string {
	t.Helper()
	path, err := exec.LookPath(program)
	if err != nil {
		level.Unable(t, err)
	}
	return path
}

// isolated runs the test again in network and PID namespaces of its own, and returns true in that run. Daemons that the
// page starts listen on all addresses and outlive it; there they reach nobody, and die with the test.
func isolated(t *testing.T) bool {
	t.Helper()
	if os.Getenv("RESONATE_TEST_ISOLATED") != "" {
		return true
	}
	need(t, "ip")
	unshare := []string{"--net", "--pid", "--fork", "--kill-child", "--mount-proc"}
	if os.Geteuid() != 0 {
		unshare = append(unshare, "--map-root-user")
	}
	if out, err := exec.Command(need(t, "unshare"), append(unshare, "true")...).CombinedOutput(); err != nil {
		level.Unable(t, fmt.Errorf("unshare: %w: %s", err, out))
	}
	const script = `ip link set lo up && ip address add 192.0.2.7/24 dev lo && "$@"; exit $?` // the shell reaps orphans
	cmd := exec.CommandContext(t.Context(), "unshare", append(unshare, "sh", "-c", script, "sh", os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")...)
	cmd.Env = append(os.Environ(), "RESONATE_TEST_ISOLATED=1")
	cmd.Stdout, cmd.Stderr = os.Stderr, os.Stderr
	if err := cmd.Run(); err != nil {
		t.Fatal(err)
	}
	return false
}

// until waits for a condition: a function that returns nil.
func until(t *testing.T, what string, condition func() error) {
	t.Helper()
	for end := time.Now().Add(within); ; time.Sleep(20 * time.Millisecond) {
		err := condition()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("%s: not after %v: %v", what, within, err)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// build compiles the program, and returns its path.
func build(t *testing.T) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), "resonate")
	if out, err := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-w", "-o", program, "resonate/cmd/resonate").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return program
}

// A machine has a host name and a home directory of its own.
type machine struct {
	t    *testing.T
	home string
	link string

	program, name string
}

func startMachine(t *testing.T, program, name, home string) *machine {
	t.Helper()
	m := &machine{t: t, home: home, program: program, name: name}
	must(t, os.MkdirAll(home+"/.run", 0o700))
	log, err := os.Create(home + "/.web.log")
	must(t, err)
	defer log.Close()
	cmd := m.command("web")
	cmd.Stdout, cmd.Stderr = log, log
	must(t, cmd.Start())
	t.Cleanup(m.stopDaemons)
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // it was killed
	})
	until(t, "the link", func() error {
		_, rest, _ := strings.Cut(m.read(".web.log"), "http://")
		if m.link = "http://" + strings.TrimSpace(rest); !strings.HasSuffix(rest, "\n\n") {
			return fmt.Errorf("it prints %q", m.read(".web.log"))
		}
		return nil
	})
	return m
}

func (m *machine) command(args ...string) *exec.Cmd {
	cmd := exec.Command("unshare", append([]string{"--uts", "sh", "-c", `hostname "$0" && exec "$@"`, m.name, m.program}, args...)...)
	cmd.Env = []string{"HOME=" + m.home, "XDG_RUNTIME_DIR=" + m.home + "/.run", "PATH=" + os.Getenv("PATH"), "DBUS_SYSTEM_BUS_ADDRESS=disabled:"}
	return cmd
}

// run runs resonate, and returns its output.
func (m *machine) run(args ...string) string {
	m.t.Helper()
	out, err := m.command(args...).CombinedOutput()
	if err != nil {
		m.t.Fatalf("resonate %q: %v\n%s", args, err, out)
	}
	return string(out)
}

// stop stops a folder in the home directory, which the page cannot do.
func (m *machine) stop(folder string) {
	m.t.Helper()
	m.run("stop", filepath.Join(m.home, folder))
}

// daemon returns a client of the daemon of a folder in the home directory.
func (m *machine) daemon(folder string) (client *control.Client) {
	m.t.Helper()
	until(m.t, "the daemon of "+folder+" answers", func() (err error) {
		client, err = control.Dial(m.t.Context(), strings.TrimSpace(m.read(folder+"/.resonate/control")))
		return err
	})
	m.t.Cleanup(client.Close)
	return client
}

func (m *machine) stopDaemons() {
	pointers, _ := filepath.Glob(m.home + "/*/.resonate/control") // the pattern is valid
	for _, pointer := range pointers {
		socket, _ := os.ReadFile(pointer)
		ctx := context.WithoutCancel(m.t.Context())
		if client, err := control.Dial(ctx, strings.TrimSpace(string(socket))); err == nil {
			_ = client.Stop(ctx) // else the end of the namespace stops it
		}
	}
}

func (m *machine) write(name, text string) {
	m.t.Helper()
	path := filepath.Join(m.home, name)
	must(m.t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)))
}

// read returns the text of a file, or "" if it is missing.
func (m *machine) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(m.home, name))
	return string(text)
}

// has waits until a file has a text.
func (m *machine) has(name, want string) {
	m.t.Helper()
	until(m.t, filepath.Join(m.home, name), func() error {
		if got := m.read(name); got != want {
			return fmt.Errorf("got %.200q, want %.200q", got, want)
		}
		return nil
	})
}

// configured checks that the configuration of a folder has some lines.
func (m *machine) configured(folder string, lines ...string) {
	m.t.Helper()
	text := m.read(".config/resonate/" + folder + ".toml")
	for _, line := range lines {
		if !strings.Contains(text, line+"\n") {
			m.t.Errorf("the configuration of %s lacks %s:\n%s", folder, line, text)
		}
	}
}

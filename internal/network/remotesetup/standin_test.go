package remotesetup

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"resonate/internal/network/sshlogin"
)

// envShell makes the test binary a stand-in for ssh, and names the shell that it logs in to.
const envShell = "FARSIDE_TEST_SHELL"

func TestMain(m *testing.M) {
	switch shell, command := os.Getenv(envShell), os.Args[len(os.Args)-1]; {
	case shell == "":
		os.Exit(m.Run())
	case shell == "arguments":
		_ = json.NewEncoder(os.Stdout).Encode(os.Args[1:])
	case shell == "cmd" && command == systemQuestion:
		fmt.Print("Windows_NT $env:OS\r\n")
	case command == systemQuestion:
		fmt.Println("%OS% :OS")
	default:
		fmt.Fprintln(os.Stderr, `Der Befehl "exec" konnte nicht gefunden werden.`)
		os.Exit(1)
	}
}

// standIn puts the test binary on the PATH as ssh.
func standIn(t *testing.T) {
	self, err := os.Executable()
	image, readErr := os.ReadFile(self)
	bin, name := t.TempDir(), "ssh"
	if runtime.GOOS == "windows" {
		name += ".exe"
	}
	if err := errors.Join(err, readErr, os.WriteFile(filepath.Join(bin, name), image, 0o700)); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin)
	t.Setenv("GORACE", "atexit_sleep_ms=0")
}

// On Windows the arguments are joined into one line, which ssh.exe splits again.
func TestScriptsReachSSHUnchanged(t *testing.T) {
	standIn(t)
	t.Setenv(envShell, "arguments")
	const addr = `ssh://me@host:2222/~/it's%20%22%25PATH%25%22%20&%20^é%5C%22%5C`
	for _, script := range []string{probeScript, copyScript} {
		a, _ := sshlogin.Parse(addr)
		want := []string{"--", "host", a.Script(script)}
		out, err := login(t.Context(), a, want[2], nil, maxAnswer)
		var got []string
		if err := errors.Join(err, json.Unmarshal([]byte(out), &got)); err != nil || !slices.Equal(got[max(0, len(got)-3):], want) {
			t.Errorf("ssh got %q, %v, want %q", got, err, want)
		}
	}
}

func TestProbeKnowsWindows(t *testing.T) {
	standIn(t)
	t.Setenv(envShell, "cmd")
	if _, err := Probe(t.Context(), "ssh://host/~/shared"); !errors.Is(err, ErrWindows) {
		t.Errorf("from cmd.exe: got %v, want %v", err, ErrWindows)
	}
	t.Setenv(envShell, "other")
	if _, err := Probe(t.Context(), "ssh://host/~/shared"); err == nil || !strings.Contains(err.Error(), "Befehl") {
		t.Errorf("from another shell: got %v, want its message", err)
	}
}

//go:build unix

package node

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"resonate/internal/network/sshlogin"
)

// TestLoginFindsProgram runs the login's command in each available shell, while the program is not on the PATH.
func TestLoginFindsProgram(t *testing.T) {
	l, err := sshlogin.Parse(`ssh://host/it's here!x%5C%5C`)
	if err != nil {
		t.Fatal(err)
	}
	command := strings.ReplaceAll(l.Script(nodeRequest("").Script), ":/", ":/none/") // it may be installed on this machine
	bin := t.TempDir()
	sh, err := exec.LookPath("sh")
	if err == nil {
		err = os.Symlink(sh, filepath.Join(bin, "sh"))
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, shell := range []string{"sh", "bash", "dash", "zsh", "fish", "tcsh"} {
		program, err := exec.LookPath(shell)
		if err != nil {
			continue
		}
		home := t.TempDir()
		run := func() string {
			cmd := exec.Command(program, "-c", command)
			cmd.Env = []string{"HOME=" + home, "PATH=" + bin}
			out, _ := cmd.CombinedOutput()
			return strings.TrimSpace(string(out))
		}
		if got := run(); !strings.Contains(got, "not found there") || strings.Contains(got, "\n") {
			t.Errorf("%s: without the program: got %q, want a line that says so", shell, got)
		}
		for _, dir := range []string{"go/bin", ".local/bin"} {
			file := filepath.Join(home, dir, "resonate")
			if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(file, []byte("#!/bin/sh\nprintf %s \"$*\"\n"), 0o700); err != nil {
				t.Fatal(err)
			}
			if got, want := run(), programWord+file+"\n\n"+`serve -stdio -dir /it's here!x\\`; got != want {
				t.Errorf("%s: in %s: got %q, want %q", shell, dir, got, want)
			}
			if err := os.Remove(file); err != nil {
				t.Fatal(err)
			}
		}
	}
}

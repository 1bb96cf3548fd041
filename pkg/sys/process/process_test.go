package process

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"
)

// TestMain lets the test binary play the children. Each of them ends with its input.
func TestMain(m *testing.M) {
	switch role := os.Getenv("PROCESS_TEST_ROLE"); role {
	case "":
		os.Exit(m.Run())
	case "parent":
		_ = echo().Run()
	case "leaving parent":
		_ = echo().Start()
	case "detaching parent":
		cmd, _ := Detach(echo)
		_ = cmd.Wait()
	case "echo":
		fmt.Println("ready")
		for in := bufio.NewScanner(os.Stdin); in.Scan(); {
			fmt.Println(in.Text())
		}
	}
}

func echo() *exec.Cmd {
	cmd := as("echo")
	cmd.Stdin, cmd.Stdout = os.Stdin, os.Stdout
	return cmd
}

func as(role string) *exec.Cmd {
	self, _ := os.Executable()
	cmd := exec.Command(self)
	cmd.Env = append(os.Environ(), "PROCESS_TEST_ROLE="+role)
	return cmd
}

// start starts a parent, and waits for its child. answers reports whether that child still runs.
func start(t *testing.T, role string) (cmd *exec.Cmd, g *Group, answers func() bool) {
	t.Helper()
	theirIn, in, _ := os.Pipe()
	out, theirOut, _ := os.Pipe()
	cmd = as(role)
	cmd.Stdin, cmd.Stdout = theirIn, theirOut
	g, err := Start(cmd, Session)
	theirIn.Close()
	theirOut.Close()
	t.Cleanup(func() {
		in.Close()
		_, _ = io.Copy(io.Discard, out)
		out.Close()
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(g.Close)
	lines := bufio.NewScanner(out)
	if !lines.Scan() {
		t.Fatal("the grandchild did not start")
	}
	return cmd, g, func() bool {
		fmt.Fprintln(in, "hello")
		return lines.Scan()
	}
}

func TestTerminateEndsGrandchildren(t *testing.T) {
	cmd, g, answers := start(t, "parent")
	if !Exists(cmd.Process.Pid) {
		t.Error("the running child does not exist")
	}
	g.Terminate()
	if cmd.Wait() == nil {
		t.Error("the child has exited with 0")
	}
	for deadline := time.Now().Add(time.Minute); g.Runs() && time.Now().Before(deadline); {
		time.Sleep(time.Millisecond)
	}
	if Exists(cmd.Process.Pid) || answers() {
		t.Error("a process is left")
	}
}

func TestCloseLeavesGrandchildren(t *testing.T) {
	cmd, g, answers := start(t, "leaving parent")
	if err := cmd.Wait(); err != nil || !g.Runs() {
		t.Errorf("the child has exited with %v; want no error, and its own child running", err)
	}
	if g.Close(); !answers() {
		t.Error("the grandchild was ended")
	}
}

func TestDetachedLeavesTheGroup(t *testing.T) {
	cmd, g, answers := start(t, "detaching parent")
	g.Kill()
	if _ = cmd.Wait(); !answers() {
		t.Error("the detached process was ended with its parent")
	}
}

func TestShellKeepsQuotes(t *testing.T) {
	line, want := `echo "$WORDS" && echo 'b'`, "a & z b"
	if runtime.GOOS == "windows" {
		line, want = `echo "%WORDS%" && echo b`, `"a & z" b`
	}
	t.Setenv("WORDS", "a & z")
	out, err := Shell(t.Context(), line).Output()
	if got := strings.Join(strings.Fields(string(out)), " "); err != nil || got != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

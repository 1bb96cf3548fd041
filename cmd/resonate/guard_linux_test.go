package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/child"
	"resonate/internal/test/level"
)

// guarded is a command that waits for another one, which it has started: $1 is what that does on SIGTERM, and $0 gets
// its process ID.
const guarded = `sh -c "trap '$1' TERM; echo \$\$ >\$0.new; mv \$0.new \$0; while :; do sleep 0.02; done" "$0" $$ >/dev/null 2>&1 & wait`

// TestCommandEndsAsAWhole has a locked command exit before its children. The lock is held until they have exited too.
func TestCommandEndsAsAWhole(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	d := newCluster(t).add("a")
	d.start(envLocks + "=nas")
	begin := func(name, onTerm string) (h *helper, started string, pid int) {
		started = filepath.Join(d.c.root, name)
		h = d.begin("lock", "-name", name, "-ttl", "3s", "--", "sh", "-c", guarded, started, onTerm)
		d.c.until(time.Minute, func() error {
			text, err := os.ReadFile(started)
			if err == nil {
				pid, err = strconv.Atoi(strings.TrimSpace(string(text)))
			}
			return err
		})
		t.Cleanup(func() { _ = syscall.Kill(pid, syscall.SIGKILL) })
		return h, started, pid
	}
	t.Run("when the lock is lost", func(t *testing.T) {
		h, _, pid := begin("lost", ":")
		if _, err := d.client.Force(t.Context(), control.Resource{Name: "lost"}, "a test"); err != nil {
			t.Fatal(err)
		}
		if code := h.wait(t, time.Minute); code != child.ExitFailed {
			t.Errorf("got exit code %d, want %d: %s", code, child.ExitFailed, &h.out)
		}
		if runs(pid) {
			t.Error("what the command had started runs on")
		}
	})
	t.Run("when it is asked to end", func(t *testing.T) {
		h, started, _ := begin("reported", `while kill -0 $1; do sleep 0.02; done; sleep 0.5; : >$0.end; exit`)
		_ = h.Process.Signal(syscall.SIGTERM)
		if code := h.wait(t, time.Minute); code != child.ExitSignalBase+int(syscall.SIGTERM) {
			t.Errorf("got exit code %d: %s", code, &h.out)
		}
		if _, err := os.Stat(started + ".end"); err != nil {
			t.Errorf("the lock was let go before what the command had started had ended: %v", err)
		}
	})
}

// TestCommandAsksOnTheTerminal has a command under a lock read from the terminal, as sudo and ssh do, though its input
// is another: for that, it has to be in the terminal's foreground.
func TestCommandAsksOnTheTerminal(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	d := newCluster(t).add("a")
	d.start(envLocks + "=nas")
	watcher, name := newTerminal(t)
	tty, err := os.OpenFile(name, os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer tty.Close()
	h := d.helper("lock", "-name", "x", "--", "sh", "-c", "read a </dev/tty; echo got $a")
	h.ExtraFiles = []*os.File{tty}
	h.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true, Ctty: 3}
	h.run(t)
	if _, err := watcher.WriteString("an answer\n"); err != nil {
		t.Fatal(err)
	}
	if code := h.wait(t, time.Minute); code != exitDone || h.out.String() != "got an answer\n" {
		t.Errorf("got exit code %d, %q", code, &h.out)
	}
}

// runs reports whether a process runs: one that nobody has waited for does not.
func runs(pid int) bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	_, state, _ := strings.Cut(string(stat), ") ")
	return err == nil && !strings.HasPrefix(state, "Z")
}

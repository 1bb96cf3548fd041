//go:build unix

package sshconn

import (
	"context"
	"io"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

func shell(script string) Address {
	return Address{Name: "ssh://host/dir", Dial: func(ctx context.Context) (net.Conn, error) {
		return DialProgram(ctx, exec.Command("sh", "-c", script), 0)
	}}
}

func TestCommandThatFails(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct {
		addr Address
		want string
	}{
		"says why":          {shell("echo warning >&2; echo 'Permission denied (publickey).' >&2; echo >&2; exit 255"), "command sh exited: Permission denied (publickey)."},
		"says what to do":   {shell("echo 'it is not there' >&2; echo '  make it' >&2; exit 1"), "command sh exited: it is not there; make it"},
		"steers a terminal": {shell(`printf 'red \033[31m' >&2; exit 1`), "command sh exited: red  [31m"},
		"says nothing":      {shell("exit 3"), "exit status 3"},
		"says too much":     {shell("yes | head -c 1000000 >&2; echo the end >&2; exit 1"), "command sh exited: the end"},
		"leaves a child":    {shell("sleep 1000 >/dev/null & echo it forked >&2"), "command sh exited: it forked"},
		"is not there": {Address{Name: "ssh://x", Dial: func(ctx context.Context) (net.Conn, error) {
			return DialProgram(ctx, exec.Command("resonate-no-such-command"), 0)
		}}, "executable file not found"},
	} {
		t.Run(name, func(t *testing.T) {
			b := listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll).run(t)
			if err := b.mesh.SetPeers([]Address{row.addr}); err != nil {
				t.Fatal(err)
			}
			eventually(t, "the attempt to end", func() bool { return b.mesh.Peers()[0].State == Away })
			got := b.mesh.Peers()[0].Err.Error()
			if !strings.Contains(got, row.want) || !strings.Contains(got, row.addr.Name) || len(got) > 1000 {
				t.Errorf("got %q, want %q and the address in it", got, row.want)
			}
		})
	}
}

// TestCommandThatEndsLeavesNothing: what it has started ends with it.
func TestCommandThatEndsLeavesNothing(t *testing.T) {
	c, err := DialProgram(t.Context(), exec.Command("sh", "-c", "sleep 1000 >/dev/null & echo $!"), 0)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	text, err := io.ReadAll(c)
	if err != nil {
		t.Fatal(err)
	}
	pid := strings.TrimSpace(string(text))
	eventually(t, "the child to be gone", func() bool { return !runs(t, pid) })
}

// TestCommandIsGivenUp: it says nothing, and heeds no SIGTERM.
func TestCommandIsGivenUp(t *testing.T) {
	t.Parallel()
	b := listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll, func(n *node) {
		n.timing.command = 2 * time.Second // in which it has begun, on a busy machine, too
		n.timing.redial = span{time.Hour, time.Hour}
	}).run(t)
	file := t.TempDir() + "/pid"
	if err := b.mesh.SetPeers([]Address{shell("trap '' TERM; sleep 1000 & echo $$ $! > " + file + "; wait")}); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the attempt to end", func() bool { return b.mesh.Peers()[0].State == Away })
	if got := b.mesh.Peers()[0].Err; !strings.Contains(got.Error(), "the SSH handshake timed out") {
		t.Errorf("got %v, want that no answer came", got)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	pids := strings.Fields(string(text))
	if len(pids) != 2 {
		t.Fatalf("processes: got %q, want two", pids)
	}
	for _, pid := range pids {
		eventually(t, "process "+pid+" to be gone", func() bool { return !runs(t, pid) })
	}
}

// runs tells whether a process does; one that nobody has reaped does not.
func runs(t *testing.T, pid string) bool {
	t.Helper()
	n, err := strconv.Atoi(pid)
	if err != nil {
		t.Fatal(err)
	}
	if syscall.Kill(n, 0) != nil {
		return false
	}
	stat, err := os.ReadFile("/proc/" + pid + "/stat")
	return err != nil || !strings.Contains(string(stat), ") Z ")
}

package sshlogin

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"resonate/syncproto/sshconn"
)

func TestParse(t *testing.T) {
	for addr, want := range map[string][4]string{
		"ssh://host/a/b":                  {"", "host", "", "/a/b"},
		"ssh://me@host.example:222/~/dir": {"me", "host.example", "222", "dir"},
		"ssh://[fe80::1]/it's here":       {"", "fe80::1", "", "/it's here"},
		"exec:/my%20src":                  {3: "/my src"},
		"exec:~/src":                      {3: "src"},
	} {
		if got, err := Parse(addr); err != nil || [4]string{got.User, got.Host, got.Port, got.Path} != want {
			t.Errorf("%s: got %+v, %v, want %+v", addr, got, err, want)
		}
	}
	for _, addr := range []string{
		"ssh://", "ssh://host", "ssh://host/", "ssh:///dir", "ssh://-oProxyCommand=x/dir", "ssh://-x@host/dir", "ssh://me:secret@host/dir",
		"ssh://host/dir?x", "ssh://host/dir#x", "ssh://host/%00", "ssh://ho st/dir", "ssh://host:port/dir",
		"ssh://host/~/C#", "ssh://host/why?", "ssh://host/~", "ssh://host/~/", "ssh://host/~//etc", "ssh://host/~you/dir",
		"exec:", "exec:/", "exec:src", "exec:~", "exec:~you/src",
	} {
		if got, err := Parse(addr); err == nil || !strings.Contains(err.Error(), "peer address") {
			t.Errorf("%s: got %+v, %v, want an error that names it", addr, got, err)
		}
	}
}

func TestLoginCommand(t *testing.T) {
	l, err := Parse("ssh://me@host:222/it's here")
	if err != nil {
		t.Fatal(err)
	}
	cmd, err := l.Command(t.Context(), "true")
	if err != nil {
		t.Fatal(err)
	}
	argv := cmd.Args
	if want := []string{"-p", "222", "-l", "me", "--", "host"}; !slices.Equal(argv[len(argv)-len(want)-1:len(argv)-1], want) {
		t.Errorf("got %q, want %q before the last", argv, want)
	}
	for _, option := range []string{"ClearAllForwardings=yes", "ControlMaster=no", "RemoteCommand=none", "PermitLocalCommand=no"} {
		if !slices.Contains(argv, option) {
			t.Errorf("got %q, want %s to override ssh_config", argv, option)
		}
	}
}

func TestRefusedLoginWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer accounts.Clear()
		var settings Settings
		var logins atomic.Int32
		ctx := WithSettings(t.Context(), func() (Settings, error) { return settings, nil })
		const remedy = `Permission denied (publickey). On this machine, "ssh -p 22 me@host" must log in without a prompt. If it does, ` +
			"and the folder runs in the background, run resonate resume in that shell, which gives the folder your ssh agent"
		tryFolders := func(when string, want int32) {
			t.Helper()
			var folders sync.WaitGroup
			for _, dir := range []string{"a", "b", "c"} {
				a, _ := Parse("ssh://me@host:22/" + dir)
				folders.Go(func() {
					err := a.attempt(ctx, func() error {
						logins.Add(1)
						time.Sleep(time.Second)
						return errors.New("Permission denied (publickey).")
					})
					if !errors.Is(err, sshconn.ErrRefused) || err.Error() != remedy {
						t.Errorf("%s: got %v, want the refusal %q", when, err, remedy)
					}
				})
			}
			if folders.Wait(); logins.Load() != want {
				t.Errorf("%s: got %d logins in all, want %d", when, logins.Load(), want)
			}
		}
		tryFolders("at first", 1)
		time.Sleep(refusalPause - time.Second)
		tryFolders("during the pause", 1)
		time.Sleep(time.Second)
		tryFolders("after it", 2)
		time.Sleep(time.Second)
		settings.Handed = time.Now()
		tryFolders("after a command", 3)
		tryFolders("after that", 3)
	})
}

func TestShellsAddUp(t *testing.T) {
	root := t.TempDir()
	own, system, synced := filepath.Join(root, "own"), filepath.Join(root, "system"), filepath.Join(root, "synced")
	t.Setenv(agentVariable, "")
	var s Settings
	take := func(agent string, path ...string) {
		env := map[string]string{agentVariable: agent, "PATH": strings.Join(path, string(filepath.ListSeparator))}
		s.TakeShell(func(name string) string { return env[name] }, func(dir string) bool { return dir == synced })
	}
	take(root, synced, ".", own, system)
	take("", system) // as from cron
	if want := []string{system, own}; !slices.Equal(s.Path, want) {
		t.Errorf("got the PATH %q, want %q", s.Path, want)
	}
	hasAgent := func() bool {
		return slices.Contains(s.command(context.Background(), Way{}, []string{"ssh"}).Env, agentVariable+"="+s.Agent)
	}
	if s.Agent != root || !hasAgent() {
		t.Errorf("got the agent %q, want %q, and that ssh gets it", s.Agent, root)
	}
	if s.Agent = own; hasAgent() {
		t.Error("ssh gets an agent that is gone")
	}
}

func FuzzParse(f *testing.F) {
	f.Add("ssh://me@host:22/~/dir")
	f.Add("exec:~/dir")
	f.Fuzz(func(t *testing.T, addr string) {
		if a, err := Parse(addr); err == nil && (a.Path == "" || strings.HasPrefix(a.Host, "-")) {
			t.Errorf("%q: got %+v", addr, a)
		}
	})
}

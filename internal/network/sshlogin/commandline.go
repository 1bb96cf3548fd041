package sshlogin

import (
	"context"
	"errors"
	"net"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"

	"resonate/syncproto/sshconn"
)

// This file has the command lines with which resonate runs the user's ssh program, which never prompts, or the command
// that takes its place.

// options override what the user has configured for interactive logins, as scp does.
var options = []string{
	"BatchMode=yes",
	"ClearAllForwardings=yes", // ssh would fail on a port that is already forwarded
	"ControlMaster=no",        // the user's later logins would share this connection, and end with it
	"PermitLocalCommand=no",
}

// lacksRemoteCommand is set once ssh has refused that option, as OpenSSH before 7.6 does. IgnoreUnknown would override
// the user's own.
var lacksRemoteCommand atomic.Bool

func isOldSSH(err error) bool {
	return strings.Contains(err.Error(), "Bad configuration option: remotecommand")
}

// WithAnySSH calls logIn, and again without the option that an old ssh has refused.
func WithAnySSH(logIn func() error) error {
	err := logIn()
	if err != nil && isOldSSH(err) {
		lacksRemoteCommand.Store(true)
		err = logIn()
	}
	return err
}

// A Target is an account on a server. User and Port may be empty.
type Target struct{ User, Host, Port string }

// DialSubsystem starts a subsystem there, such as "sftp". ctx applies only to the call.
func (t Target) DialSubsystem(ctx context.Context, name string) (net.Conn, error) {
	s, err := SettingsOf(ctx)
	if err != nil {
		return nil, err
	}
	return sshconn.DialProgram(ctx, s.command(context.Background(), Way{}, append(t.ssh(), "-s", "--", t.Host, name)), 0)
}

func (t Target) ssh() []string {
	argv := []string{"ssh", "-T", "-a", "-x", "-e", "none"}
	for _, option := range options {
		argv = append(argv, "-o", option)
	}
	if !lacksRemoteCommand.Load() {
		argv = append(argv, "-o", "RemoteCommand=none")
	}
	if t.Port != "" {
		argv = append(argv, "-p", t.Port)
	}
	if t.User != "" {
		argv = append(argv, "-l", t.User)
	}
	return argv
}

// ErrNoVia is the error for an exec: address whose command is not known.
var ErrNoVia = errors.New("no command leads there: name one with -via, such as -via 'docker exec -i app'")

// Command returns the command that runs a command of the login shell there, and ends with ctx. sshFlags apply only to
// ssh.
func (a Address) Command(ctx context.Context, command string, sshFlags ...string) (*exec.Cmd, error) {
	s, err := SettingsOf(ctx)
	switch way := s.Ways[a.name]; {
	case err != nil:
		return nil, err
	case !IsExec(a.name):
		return s.command(ctx, way, slices.Concat(a.ssh(), sshFlags, []string{"--", a.Host, command})), nil
	case len(way.Via) == 0:
		return nil, ErrNoVia
	default:
		return s.command(ctx, way, slices.Concat(way.Via, []string{"sh", "-c", command})), nil
	}
}

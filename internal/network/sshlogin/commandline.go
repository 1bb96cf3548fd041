package sshlogin

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
)

// This file has the command line with which resonate runs the user's ssh program. It never prompts.

// options override what the user has configured for interactive logins, as scp does.
var options = []string{
	"BatchMode=yes",
	"ClearAllForwardings=yes", // ssh would fail on a port that is already forwarded
	"ControlMaster=no",        // the user's later logins would share this connection, and end with it
	"PermitLocalCommand=no",
	"RemoteCommand=none",
}

// A Target is an account on a server. User and Port may be empty.
type Target struct{ User, Host, Port string }

// Command returns the command line that runs a command of the login shell there.
func (t Target) Command(command string) []string { return append(t.ssh(), "--", t.Host, command) }

// Subsystem returns the command line that runs a subsystem there, such as "sftp".
func (t Target) Subsystem(name string) []string { return append(t.ssh(), "-s", "--", t.Host, name) }

func (t Target) ssh() []string {
	argv := []string{"ssh", "-T", "-a", "-x", "-e", "none"}
	for _, option := range options {
		argv = append(argv, "-o", option)
	}
	if t.Port != "" {
		argv = append(argv, "-p", t.Port)
	}
	if t.User != "" {
		argv = append(argv, "-l", t.User)
	}
	return argv
}

// Refused reports whether ssh has failed for lack of an answer from the user, whom it cannot ask.
func Refused(err error) bool {
	text := err.Error()
	return strings.Contains(text, "Host key verification failed") || strings.Contains(text, "Permission denied (")
}

// Explain adds a remedy to an error for which Refused is true.
func (t Target) Explain(err error) error {
	if !Refused(err) {
		return err
	}
	target := t.Host
	if t.User != "" {
		target = t.User + "@" + target
	}
	if t.Port != "" {
		target = "-p " + t.Port + " " + target
	}
	return fmt.Errorf("%w Run \"ssh %s\" once: it must log in without a prompt", cmp.Or(errors.Unwrap(err), err), target)
}

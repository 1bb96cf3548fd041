//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// rsync and unison reach the second folder through an OpenSSH server with its own port and keys, which accepts only
// this user.

// startTime bounds the time from starting a server to its first connection.
const startTime = 30 * time.Second

// privilegeSeparation is a directory that sshd needs when it runs as root. Distributions create it with the service.
const privilegeSeparation = "/run/sshd"

func prepareSSHD(ctx context.Context, p *pair) error {
	for _, key := range []string{"host-key", "user-key"} {
		if err := p.procs.call(ctx, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", p.state(key)); err != nil {
			return err
		}
	}
	server := []string{
		fmt.Sprintf("Port %d", p.ports[0]), "ListenAddress " + p.line.remote(), "HostKey " + p.state("host-key"),
		"AuthorizedKeysFile " + p.state("user-key.pub"), "StrictModes no", "UsePAM no", "PasswordAuthentication no",
		"PidFile none", "UseDNS no",
		fmt.Sprintf("SetEnv HOME=%s PATH=%s UNISON=%s", p.state("home"), p.searchPath(), p.state("unison-remote")),
	}
	client := []string{
		fmt.Sprintf("Port %d", p.ports[0]), "IdentityFile " + p.state("user-key"), "IdentitiesOnly yes",
		"UserKnownHostsFile /dev/null", "StrictHostKeyChecking no", "LogLevel ERROR",
	}
	for name, lines := range map[string][]string{"sshd_config": server, "ssh_config": client} {
		if err := os.WriteFile(p.state(name), []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
			return err
		}
	}
	return nil
}

func startSSHD(ctx context.Context, p *pair) error {
	server, err := exec.LookPath("sshd")
	if err != nil {
		server = "/usr/sbin/sshd" // it insists on an absolute path, and is seldom on a user's PATH
	}
	if os.Geteuid() == 0 {
		if err := os.Mkdir(privilegeSeparation, 0o755); err == nil {
			p.undo = func() { os.Remove(privilegeSeparation) }
		} else if !errors.Is(err, os.ErrExist) {
			return err
		}
	}
	if err := p.spawnAt(distant, server, "-D", "-e", "-f", p.state("sshd_config")); err != nil {
		return err
	}
	return p.await(ctx, startTime, pollFast, func() bool { return listening(p.line.remote(), p.ports[0]) })
}

// overSSH returns a push that runs a pass over ssh.
func overSSH(run pass) func(context.Context, *pair) error {
	return func(ctx context.Context, p *pair) error { return run(ctx, p, passOverSSH) }
}

func prepareUnison(ctx context.Context, p *pair) error {
	p.procs.env = append(p.procs.env, "UNISON="+p.state("unison-near"))
	return prepareSSHD(ctx, p)
}

func startUnison(ctx context.Context, p *pair) error {
	if err := startSSHD(ctx, p); err != nil {
		return err
	}
	program, err := exec.LookPath("unison")
	if err != nil {
		return err
	}
	repeat := "1"
	if _, err := exec.LookPath("unison-fsmonitor"); err == nil {
		repeat = "watch"
	}
	return p.procs.spawn(program, p.a, "ssh://"+p.line.remote()+"/"+filepath.ToSlash(p.b), "-sshargs", "-F "+p.state("ssh_config"),
		"-servercmd", program, "-ui", "text", "-batch", "-auto", "-confirmbigdel=false", "-repeat", repeat)
}

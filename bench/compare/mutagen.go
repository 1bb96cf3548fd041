//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// prepareMutagen has Mutagen install its agent on the remote side, which it does once for each machine.
func prepareMutagen(ctx context.Context, p *pair) error {
	if err := errors.Join(prepareSSHD(ctx, p), wrapSSH(p)); err != nil {
		return err
	}
	p.procs.env = append(p.procs.env, "MUTAGEN_DATA_DIRECTORY="+p.state("mutagen"), "MUTAGEN_SSH_PATH="+p.state("bin"),
		"MUTAGEN_DISABLE_AUTOSTART=1")
	err := runMutagen(ctx, p, "warm", p.state("warm-a"), p.state("warm-b"))
	if err == nil {
		err = p.procs.call(ctx, "mutagen", "sync", "terminate", "warm")
	}
	return errors.Join(err, p.procs.stop())
}

// wrapSSH writes an ssh and an scp that use the pair's settings: Mutagen passes them no options. Both begin in the
// pair's home on the remote side, so that the agent is not left in the user's.
func wrapSSH(p *pair) error {
	if err := os.Mkdir(p.state("bin"), 0o700); err != nil {
		return err
	}
	// -O: the legacy protocol, which runs a command and so gets HOME.
	for name, options := range map[string]string{"ssh": "", "scp": "-O"} {
		program, err := exec.LookPath(name)
		if err != nil {
			return err
		}
		script := fmt.Sprintf("#!/bin/sh\nexec '%s' %s -F '%s' \"$@\"\n", program, options, p.state("ssh_config"))
		if err := os.WriteFile(p.state("bin", name), []byte(script), 0o700); err != nil {
			return err
		}
	}
	server, err := os.OpenFile(p.state("sshd_config"), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(server, `ForceCommand cd "$HOME" && eval "$SSH_ORIGINAL_COMMAND"`)
	return errors.Join(err, server.Close())
}

func startMutagen(ctx context.Context, p *pair) error { return runMutagen(ctx, p, "bench", p.a, p.b) }

// runMutagen starts the daemon, and has it sync two folders. A session outlasts its daemon.
func runMutagen(ctx context.Context, p *pair, session, a, b string) error {
	socket := p.state("mutagen", "daemon", "daemon.sock")
	if err := errors.Join(startSSHD(ctx, p), os.RemoveAll(socket), p.procs.spawn("mutagen", "daemon", "run")); err != nil {
		return err
	}
	if err := p.await(ctx, startTime, pollFast, exists(socket, -1)); err != nil {
		return err
	}
	if known, _ := filepath.Glob(p.state("mutagen", "sessions", "*")); len(known) > 0 {
		return nil
	}
	return p.procs.call(ctx, "mutagen", "sync", "create", "--name="+session, a, p.line.remote()+":"+b)
}

//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// A pass syncs folder a to folder b once.
type pass func(ctx context.Context, p *pair, r route) error

// serveLogins starts the sshd for passes. The PATH of both sides then begins with the measured resonate, and with an
// ssh that knows this server.
func serveLogins(ctx context.Context, p *pair) error {
	if _, err := os.Stat(p.state("sshd_config")); err != nil { // else the tool has prepared it
		if err := prepareSSHD(ctx, p); err != nil {
			return err
		}
	}
	binary, err := filepath.Abs(p.resonate)
	if err != nil {
		return err
	}
	if err := errors.Join(wrapSSH(p), os.Symlink(binary, p.state("bin", "resonate"))); err != nil {
		return err
	}
	p.procs.env = append(p.procs.env, "PATH="+p.searchPath())
	return startSSHD(ctx, p)
}

func (p *pair) searchPath() string { return p.state("bin") + ":" + os.Getenv("PATH") }

// target returns the address of folder b. remote is its format over ssh, with the host and the path.
func (p *pair) target(r route, remote string) string {
	if r == passToDisk {
		return p.b
	}
	return fmt.Sprintf(remote, p.line.remote(), p.b)
}

func passResonate(ctx context.Context, p *pair, r route) error {
	return p.procs.call(ctx, p.resonate, "sync", p.a, "-yes", "-peer", p.target(r, "ssh://%s%s"))
}

func passRsync(flags ...string) pass {
	return func(ctx context.Context, p *pair, r route) error {
		rest := []string{"--delete", "-e", "ssh -F " + p.state("ssh_config"), p.a + "/", p.target(r, "%s:%s") + "/"}
		return p.procs.call(ctx, "rsync", slices.Concat(flags, rest)...)
	}
}

// passRsyncBackup has rsync do the job of resonate: it keeps what it replaces or deletes, and the result is durable.
// The flush is not charged a second login.
func passRsyncBackup(ctx context.Context, p *pair, r route) error {
	if err := passRsync("-a", "--backup", "--backup-dir", p.state("backup"))(ctx, p, r); err != nil {
		return err
	}
	return p.procs.call(ctx, "sync", "-f", p.b)
}

func passUnison(ctx context.Context, p *pair, r route) error {
	return p.procs.call(ctx, "unison", p.a, p.target(r, "ssh://%s/%s"), "-ui", "text", "-batch", "-auto", "-confirmbigdel=false")
}

package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"resonate/pkg/timers"
)

// A lab runs the steps of one scene. After a failure, further steps do nothing.
type lab struct {
	ctx   context.Context
	dir   string
	meter *meter
	err   error

	phrase string // of the last store that was created
	peak   int64  // the most resident memory of the last command, in bytes
}

func (l *lab) fail(err error) { l.err = cmp.Or(l.err, err) }

// folder returns the folder of the machine with that name.
func (l *lab) folder(machine string) string { return filepath.Join(l.dir, machine, "folder") }

// prefix returns the place of one of the scene's stores in the bucket.
func (l *lab) prefix(name string) string { return "test/" + filepath.Base(l.dir) + "/" + name }

// command returns a command of a machine. It has none of this process's settings or keys, but the server's.
func (l *lab) command(machine, name string, args ...string) *exec.Cmd {
	home := filepath.Join(l.dir, machine)
	l.fail(os.MkdirAll(home, 0o700))
	access, secret := os.Getenv("RESONATE_TEST_S3_ACCESS_KEY"), os.Getenv("RESONATE_TEST_S3_SECRET_KEY")
	cmd := exec.CommandContext(l.ctx, name, args...)
	cmd.Env = []string{
		"DBUS_SYSTEM_BUS_ADDRESS=disabled:", "HOME=" + home, "RESONATE_PORT=0", "RESONATE_HOLD=off", "RESONATE_S3_ACCESS_KEY=" + access, "RESONATE_S3_SECRET_KEY=" + secret,
		"RCLONE_CONFIG=/dev/null", "RCLONE_CONFIG_S3_TYPE=s3", "RCLONE_CONFIG_S3_PROVIDER=SeaweedFS", "RCLONE_CONFIG_S3_ENV_AUTH=false",
		"RCLONE_CONFIG_S3_ENDPOINT=http://" + l.meter.Addr().String(), "RCLONE_CONFIG_S3_NO_CHECK_BUCKET=true",
		"RCLONE_CONFIG_S3_ACCESS_KEY_ID=" + access, "RCLONE_CONFIG_S3_SECRET_ACCESS_KEY=" + secret,
		"RCLONE_CONFIG_CRYPT_TYPE=crypt", "RCLONE_CONFIG_CRYPT_REMOTE=s3:" + l.prefix("rclone"),
	}
	return cmd
}

// run runs a command, and returns its output.
func (l *lab) run(cmd *exec.Cmd) string {
	if l.err != nil {
		return ""
	}
	var errs bytes.Buffer
	cmd.Stdin, cmd.Stderr = strings.NewReader(l.phrase), &errs
	out, err := cmd.Output()
	if err != nil {
		l.fail(fmt.Errorf("%s: %w: %.2000s%.2000s", cmd, err, out, &errs))
		return ""
	}
	l.peak = int64(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss) << 10
	return strings.TrimSpace(string(out))
}

func (l *lab) resonate(machine string, args ...string) string {
	return l.run(l.command(machine, *program, append(args, "-dir", l.folder(machine))...))
}

// daemon starts the daemon of a machine, and waits until it answers.
func (l *lab) daemon(machine string) (kill func()) {
	daemon := l.command(machine, *program, "-dir", l.folder(machine))
	if l.fail(daemon.Start()); daemon.Process == nil {
		return func() {}
	}
	answers := func() bool { return l.command(machine, *program, "status", "-dir", l.folder(machine)).Run() == nil }
	for begun := time.Now(); l.err == nil && !answers() && time.Since(begun) < time.Minute; {
		l.fail(timers.Sleep(l.ctx, 100*time.Millisecond))
	}
	return func() { _, _ = daemon.Process.Kill(), daemon.Wait() }
}

func (l *lab) address(store string) string {
	return "s3+http://" + l.meter.Addr().String() + "/" + l.prefix(store)
}

func (l *lab) create(machine, store string, flags ...string) {
	l.phrase = l.resonate(machine, append([]string{"store", "create", l.address(store), "-yes"}, flags...)...)
}

func (l *lab) join(machine, store string) { l.resonate(machine, "store", "join", l.address(store)) }

// size returns the bytes of the packs in the store of a machine that has no daemon.
func (l *lab) size(machine string) int64 {
	var store struct{ Bytes int64 }
	l.fail(json.Unmarshal([]byte(l.resonate(machine, "store", "-json")), &store))
	return store.Bytes
}

// same compares the folders of two machines.
func (l *lab) same(a, b string) {
	l.run(exec.CommandContext(l.ctx, "diff", "-rq", "-x", ".resonate", l.folder(a), l.folder(b)))
}

// write writes a file of random bytes.
func (l *lab) write(machine, name string, size int64) {
	path := filepath.Join(l.folder(machine), name)
	l.fail(os.MkdirAll(filepath.Dir(path), 0o755))
	f, err := os.Create(path)
	if err == nil {
		_, err = io.CopyN(f, rand.Reader, size)
		err = errors.Join(err, f.Close())
	}
	l.fail(err)
}

// fill writes files of a size, 100 to a directory.
func (l *lab) fill(machine string, files int, size int64) {
	for i := 0; i < files && l.err == nil; i++ {
		l.write(machine, fmt.Sprintf("%d/%d", i/100, i), size)
	}
}

// measure prints the time and the traffic of a step.
func (l *lab) measure(what string, step func()) {
	m, begun := l.meter, time.Now()
	requests, up, down := m.requests.Load(), m.up.Load(), m.down.Load()
	if step(); l.err == nil {
		fmt.Printf("  %-20s %7.2f s %7d requests %12.1f KiB up %12.1f KiB down\n", what, time.Since(begun).Seconds(),
			m.requests.Load()-requests, float64(m.up.Load()-up)/(1<<10), float64(m.down.Load()-down)/(1<<10))
	}
}

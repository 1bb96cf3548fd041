package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"resonate/bench/link"
)

// inPrivateNetwork returns a command that runs this program again in its own network namespace, isolated from all other
// traffic, and with its own mounts, which end with it. It returns nil if the user may not create namespaces.
func inPrivateNetwork(ctx context.Context, args []string) *exec.Cmd {
	if os.Geteuid() != 0 {
		return nil
	}
	cmd := exec.CommandContext(ctx, "/proc/self/exe", args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNET, Unshareflags: syscall.CLONE_NEWNS, Setpgid: true, Pdeathsig: syscall.SIGTERM,
	}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = time.Minute // time to stop its tools and remove its folders
	return cmd
}

// inNewNetwork returns a command that runs in a new network namespace.
func inNewNetwork(program string) *exec.Cmd {
	cmd := exec.Command(program)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Setpgid: true}
	return cmd
}

// delayedDevices makes two network devices, between which this program carries the packets with a delay.
func delayedDevices(a, b string, roundTrip time.Duration) (remove func() error, err error) {
	first, err := link.NewDevice(a)
	if err != nil {
		return nil, err
	}
	second, err := link.NewDevice(b)
	if err != nil {
		return nil, errors.Join(err, first.Close())
	}
	return link.Line{Delay: roundTrip / 2}.Join(first, second), nil
}

// raiseLoopback brings up the loopback interface, which is down in a new namespace: netdevice(7).
func raiseLoopback() error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("raise the loopback interface: %w", err)
	}
	defer unix.Close(fd)
	request, err := unix.NewIfreq("lo")
	if err != nil {
		return fmt.Errorf("raise the loopback interface: %w", err)
	}
	request.SetUint16(unix.IFF_UP | unix.IFF_RUNNING)
	if err := unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, request); err != nil {
		return fmt.Errorf("raise the loopback interface: %w", err)
	}
	return nil
}

// readUnseen opens a file without changing its access time. Otherwise the comparison of the folders would look like a
// user who has every file in an editor.
const readUnseen = os.O_RDONLY | unix.O_NOATIME

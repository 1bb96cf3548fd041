//go:build !portable

package lockservice

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
)

// This file finds out whether another node's process on this machine has exited. exitedholders.go uses that.

// ownProcess identifies this process to others on the same machine: boot ID, PID namespace, PID and start time. It is
// empty if these are not available.
var ownProcess = sync.OnceValue(func() string {
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	space, linkErr := os.Readlink("/proc/self/ns/pid")
	_, began, statErr := processState(os.Getpid())
	if errors.Join(err, linkErr, statErr) != nil {
		return ""
	}
	return fmt.Sprintf("%s %s %d %s", strings.TrimSpace(string(boot)), space, os.Getpid(), began)
})

// processEnded reports whether the named process is known to have exited. It is false for other machines' processes.
func processEnded(name string) bool {
	own, other := strings.Fields(ownProcess()), strings.Fields(name)
	if len(own) != 4 || len(other) != 4 || own[0] != other[0] || own[1] != other[1] {
		return false
	}
	pid, err := strconv.Atoi(other[2])
	if err != nil || pid <= 0 {
		return false
	}
	if errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) {
		return true
	}
	state, began, err := processState(pid) // it may be hidden, a zombie, or a reuse of the PID
	return err == nil && (state == "Z" || state == "X" || began != other[3])
}

// processState returns a process's state and start time; see proc_pid_stat(5).
func processState(pid int) (state, began string, err error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return "", "", err
	}
	_, rest, _ := strings.Cut(string(b[max(0, strings.LastIndexByte(string(b), ')')):]), " ")
	if f := strings.Fields(rest); len(f) > 19 {
		return f[0], f[19], nil
	}
	return "", "", errors.New("unexpected format")
}

//go:build !portable

package process

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// stopWithParent makes the process get SIGTERM if we are killed. It also gets that when the thread that
// started it exits: see PR_SET_PDEATHSIG in prctl(2).
func stopWithParent(a *syscall.SysProcAttr) { a.Pdeathsig = syscall.SIGTERM }

// groupRuns reports whether any process of a group is running. kill(2) also finds zombies, which the first process of a
// container may never reap, so proc(5) has the last word.
func groupRuns(id int) bool {
	if syscall.Kill(-id, 0) == syscall.ESRCH {
		return false
	}
	list, err := filepath.Glob("/proc/[0-9]*/stat")
	for _, name := range list {
		if s := readStat(name); s.group == id && s.state != "Z" && s.state != "X" {
			return true
		}
	}
	return err != nil || len(list) == 0
}

// InForeground reports whether we are in the foreground process group of our terminal, whatever our input is.
func InForeground() bool {
	s := readStat("/proc/self/stat")
	return s.group != 0 && s.group == s.foreground
}

// processStat holds fields of /proc/PID/stat.
type processStat struct {
	state                                        string
	parent, group, session, terminal, foreground int // foreground: the terminal's foreground group
}

// readStat returns the zero value if the process has exited.
func readStat(name string) (s processStat) {
	text, _ := os.ReadFile(name)
	text = text[bytes.LastIndexByte(text, ')')+1:] // skip the command name, which may contain anything
	_, _ = fmt.Sscan(string(text), &s.state, &s.parent, &s.group, &s.session, &s.terminal, &s.foreground)
	return s
}

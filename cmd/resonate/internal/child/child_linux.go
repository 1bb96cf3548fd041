package child

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// stopWithParent has the process get SIGTERM when we are killed: the lock it runs under is not renewed any more.
func stopWithParent(a *syscall.SysProcAttr) { a.Pdeathsig = syscall.SIGTERM }

// groupRuns tells whether a process of a group runs. kill(2) counts those, too, that have ended and were not waited for, and the first process of a
// container may never do that: so where it finds any, proc(5) says whether they run.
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

// InForeground tells whether the keys of the terminal that we were started on, if any, are for us, whatever our input is.
func InForeground() bool {
	s := readStat("/proc/self/stat")
	return s.group != 0 && s.group == s.foreground
}

// processStat is what proc(5) says of a process.
type processStat struct {
	state                                        string
	parent, group, session, terminal, foreground int // foreground: the group that its terminal's keys are for
}

// readStat returns the zero processStat of a process that has ended.
func readStat(name string) (s processStat) {
	text, _ := os.ReadFile(name)
	text = text[bytes.LastIndexByte(text, ')')+1:] // before it is a name, with any characters
	_, _ = fmt.Sscan(string(text), &s.state, &s.parent, &s.group, &s.session, &s.terminal, &s.foreground)
	return s
}

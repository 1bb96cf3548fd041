//go:build unix

package terminal

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// OfProcess returns the streams and the environment of this process.
func OfProcess() Console {
	return Console{In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Env: os.Getenv}
}

// OwnsWindow reports whether the terminal was opened for this process alone. Only Windows does that.
func OwnsWindow() bool { return false }

// inForeground reports whether this process may read from a terminal.
func inForeground(terminal *os.File) bool {
	foreground, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPGRP)
	return err == nil && foreground == syscall.Getpgrp()
}

// takesEscapes reports whether a terminal obeys escape sequences.
func takesEscapes(*os.File) bool { return true }

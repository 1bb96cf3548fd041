package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// In a mount, all that a process and its children change belongs to the locks that it holds. So a lock that is to be
// unrelated to what a test does needs a process of its own.

func init() { programs["hold-open"] = func() { exitWith(holdUntilEOF(os.Args[1], os.Args[2:])) } }

// asProgram returns a command that runs this binary as one of the programs.
func asProgram(name string, args ...string) *exec.Cmd {
	exe, err := os.Executable()
	cmd := exec.Command(exe, args...)
	cmd.Args[0], cmd.Err = name, errors.Join(cmd.Err, err)
	return cmd
}

func exitWith(err error) {
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}

// holdOpen starts a program that opens and locks files in a directory, until release is called. A lock is "flock:NAME"
// or "fcntl:NAME". release is never nil.
func holdOpen(dir string, locks ...string) (release func(), err error) {
	cmd := asProgram("hold-open", append([]string{dir}, locks...)...)
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		return func() {}, err
	}
	release = func() {
		in.Close()
		_ = cmd.Wait() // it may have been released before
	}
	if line, _ := bufio.NewReader(out).ReadString('\n'); line != "locked\n" {
		release()
		return release, errors.New(strings.TrimSpace(line))
	}
	return release, nil
}

// holdUntilEOF is the program that holdOpen starts.
func holdUntilEOF(dir string, locks []string) error {
	for _, lock := range locks {
		f, err := openLocked(dir, lock)
		if err != nil {
			return err
		}
		defer f.Close()
	}
	fmt.Println("locked")
	_, err := io.Copy(io.Discard, os.Stdin)
	return err
}

// isLockedElsewhere returns nil if each of the locks, as holdOpen takes them, is refused in a directory.
func isLockedElsewhere(dir string, locks ...string) error {
	for _, lock := range locks {
		f, err := openLocked(dir, lock)
		if !errors.Is(err, unix.EAGAIN) {
			f.Close()
			return fmt.Errorf("%s in %s, which another machine holds: got %v, want %v", lock, dir, err, unix.EAGAIN)
		}
	}
	return nil
}

// openLocked opens a file, and locks it without waiting.
func openLocked(dir, lock string) (*os.File, error) {
	kind, name, _ := strings.Cut(lock, ":")
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	if err := lockOpen(f, kind == "fcntl", false); err != nil {
		f.Close()
		return nil, fmt.Errorf("%s %s: %w", kind, f.Name(), err)
	}
	return f, nil
}

// lockOpen locks an open file for writing, by fcntl or flock.
func lockOpen(f *os.File, byFcntl, wait bool) (err error) {
	how, command := unix.LOCK_EX|unix.LOCK_NB, unix.F_SETLK
	if wait {
		how, command = unix.LOCK_EX, unix.F_SETLKW
	}
	for err = unix.EINTR; errors.Is(err, unix.EINTR); { // by one of the Go runtime's signals
		if byFcntl {
			err = unix.FcntlFlock(f.Fd(), command, &unix.Flock_t{Type: unix.F_WRLCK})
		} else {
			err = unix.Flock(int(f.Fd()), how)
		}
	}
	return err
}

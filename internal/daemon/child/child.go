// Package child runs a user's command as a child process, and forwards signals to it.
package child

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"

	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/terminal"
	"resonate/pkg/sys/process"
	"resonate/pkg/timers"
)

// Program is a command that is run for the user.
type Program struct {
	Name string // as it was given
	path string
	args []string

	Shared bool   // it is on our terminal, and in our process group
	dir    string // its working directory; "": ours
}

// Find looks a command up in PATH.
func Find(argv []string) (Program, error) { return FindIn("", argv) }

// FindIn is Find for a command that is to run in dir, where a name such as ./script starts.
func FindIn(dir string, argv []string) (Program, error) {
	name := argv[0]
	if dir != "" && filepath.Base(name) != name && !filepath.IsAbs(name) {
		name = filepath.Join(dir, name)
	}
	path, err := exec.LookPath(name)
	p := Program{Name: argv[0], path: path, args: argv[1:], dir: dir}
	switch {
	case errors.Is(err, exec.ErrNotFound), errors.Is(err, fs.ErrNotExist):
		return p, failure.Exit{Code: exitNotFound, Err: fmt.Errorf("run %s: command not found", display.Name(argv[0]))}
	case err != nil:
		return p, failure.Exit{Code: exitCannotRun, Err: fmt.Errorf("run %s: %w", display.Name(argv[0]), err)}
	}
	return p, nil
}

// A Process is a running program.
type Process struct {
	cmd      *exec.Cmd
	scope    process.Scope
	group    *process.Group
	Exited   chan int    // receives the exit code
	started  chan error  // nil: it runs
	signaled atomic.Bool // it was asked to exit
}

// Start starts the program with the console's streams, and env added to the environment. On a terminal it stays in our
// process group, so that job control and input work for both. Otherwise it leads its own group, and signals also reach
// its children.
func (p Program) Start(c terminal.Console, env ...string) (*Process, error) {
	r := &Process{cmd: exec.Command(p.path, p.args...), scope: process.Background, Exited: make(chan int, 1), started: make(chan error, 1)}
	r.cmd.Args[0] = p.Name
	r.cmd.Dir, r.cmd.WaitDelay = p.dir, time.Second // what it leaves running may keep a pipe open
	r.cmd.Env = append(r.cmd.Environ(), env...)
	r.cmd.Stdin, r.cmd.Stdout, r.cmd.Stderr = c.In, c.Out, c.Err
	if p.Shared {
		r.scope = process.Foreground
	}
	go r.wait()
	if err := <-r.started; err != nil {
		code := exitCannotRun
		if errors.Is(err, fs.ErrNotExist) {
			code = exitNotFound
		}
		return nil, failure.Exit{Code: code, Err: fmt.Errorf("run %s: %w", display.Name(p.Name), err)}
	}
	return r, nil
}

// wait starts the process and waits for it. It holds on to its thread, because PR_SET_PDEATHSIG in prctl(2) fires when
// the thread that started the process exits.
func (r *Process) wait() {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var err error
	r.group, err = process.Start(r.cmd, r.scope)
	r.started <- err
	if err != nil {
		return
	}
	_ = r.cmd.Wait() // the state says all
	code := r.cmd.ProcessState.ExitCode()
	if status, ok := r.cmd.ProcessState.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		code = ExitSignalBase + int(status.Signal())
	}
	r.waitForGroup(code)
	r.group.Close()
	r.Exited <- code
}

// waitForGroup waits for the rest of the process group after a request to stop: a shell exits at once, while the server
// that it started may keep working. Children of a process that exited by itself are left running.
func (r *Process) waitForGroup(code int) {
	if code == ExitSignalBase+int(syscall.SIGTERM) && !r.signaled.Load() && r.scope == process.Background {
		r.Terminate() // someone else sent it, perhaps not to the whole group
	}
	var pause timers.Backoff
	for r.signaled.Load() && r.group.Runs() {
		time.Sleep(pause.Next(time.Millisecond, 200*time.Millisecond))
	}
}

// Signal forwards a signal. It is no error if the process has just exited.
func (r *Process) Signal(s os.Signal) {
	if s == syscall.SIGTERM || s == syscall.SIGINT || s == syscall.SIGQUIT {
		r.signaled.Store(true)
	}
	r.group.Signal(s)
}

// Terminate asks the program to exit. On Windows it ends it.
func (r *Process) Terminate() {
	r.signaled.Store(true)
	r.group.Terminate()
}

// Kill ends the program.
func (r *Process) Kill() { r.group.Kill() }

// Signals receives the signals that are meant for the child.
type Signals struct {
	C    chan os.Signal // signals to forward
	keys chan os.Signal // signals that the child gets from the terminal; caught and dropped
}

// TakeSignals catches signals until Restore. If the child shares our terminal, it gets SIGINT and SIGQUIT from there,
// so these are not forwarded.
func TakeSignals(shared bool) *Signals {
	s := &Signals{C: make(chan os.Signal, 8), keys: make(chan os.Signal, 1)}
	for _, one := range process.Forwarded {
		ch := s.C
		if shared && (one == syscall.SIGINT || one == syscall.SIGQUIT) {
			ch = s.keys
		}
		if !signal.Ignored(one) {
			signal.Notify(ch, one)
		}
	}
	return s
}

// Restore stops catching signals.
func (s *Signals) Restore() {
	signal.Stop(s.C)
	signal.Stop(s.keys)
}

// Exit codes of a command that runs another program, as in env(1) and timeout(1).
const (
	ExitNotLocked  = 124 // the lock was not granted, so the command did not run
	ExitFailed     = 125 // we failed, or lost the lock while it ran
	exitCannotRun  = 126
	exitNotFound   = 127
	ExitSignalBase = 128 // plus the number of the signal that killed it
)

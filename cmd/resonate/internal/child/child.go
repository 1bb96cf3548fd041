// Package child is a part of the command line.
package child

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"

	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/cmd/resonate/internal/terminal"
)

// Program is a command that is run for the user.
type Program struct {
	Name string // as it was given
	path string
	args []string

	Shared bool // it is on our terminal, and in our process group
}

// Find looks a command up, as a shell does.
func Find(argv []string) (Program, error) {
	path, err := exec.LookPath(argv[0])
	p := Program{Name: argv[0], path: path, args: argv[1:]}
	switch {
	case errors.Is(err, exec.ErrNotFound), errors.Is(err, fs.ErrNotExist):
		return p, failure.Exit{Code: ExitNotFound, Err: fmt.Errorf("run %s: there is no such command", display.Name(argv[0]))}
	case err != nil:
		return p, failure.Exit{Code: exitCannotRun, Err: fmt.Errorf("run %s: %w", display.Name(argv[0]), err)}
	}
	return p, nil
}

// process is a program that runs.
type process struct {
	cmd      *exec.Cmd
	group    bool        // it leads a process group of its own
	Exited   chan int    // its exit code, when it has ended
	started  chan error  // nil: it runs
	signaled atomic.Bool // to end
}

// Start starts the program with our streams and environment, and what is added to that. On a terminal it stays in our process group, for
// that is how a terminal stops and resumes both, and lets both read; elsewhere it leads one of its own, and what it has started is ended with it.
func (p Program) Start(c terminal.Console, env ...string) (*process, error) {
	r := &process{cmd: exec.Command(p.path, p.args...), group: !p.Shared, Exited: make(chan int, 1), started: make(chan error, 1)}
	r.cmd.Args[0] = p.Name
	r.cmd.Env = append(os.Environ(), env...)
	r.cmd.Stdin, r.cmd.Stdout, r.cmd.Stderr = c.In, c.Out, c.Err
	r.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: r.group}
	stopWithParent(r.cmd.SysProcAttr)
	go r.wait()
	if err := <-r.started; err != nil {
		code := exitCannotRun
		if errors.Is(err, fs.ErrNotExist) {
			code = ExitNotFound
		}
		return nil, failure.Exit{Code: code, Err: fmt.Errorf("run %s: %w", display.Name(p.Name), err)}
	}
	return r, nil
}

// wait runs the process to its end. A process that is to die with us dies with the thread that started it (prctl(2), PR_SET_PDEATHSIG), so
// that thread stays.
func (r *process) wait() {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	err := r.cmd.Start()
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
	r.Exited <- code
}

// waitForGroup waits for what a process that was told to end has started and left: a shell dies at once, and the server that it ran takes its time,
// and works on. What a process leaves that ends by itself is meant to stay.
func (r *process) waitForGroup(code int) {
	if !r.group {
		return
	}
	if code == ExitSignalBase+int(syscall.SIGTERM) && !r.signaled.Load() { // by somebody else, who may not have told the others
		r.Terminate()
	}
	for pause := time.Millisecond; r.signaled.Load() && groupRuns(r.cmd.Process.Pid); pause = min(2*pause, 200*time.Millisecond) {
		time.Sleep(pause)
	}
}

// Signal passes a signal on. That the process has just ended is no error.
func (r *process) Signal(s os.Signal) {
	number, ok := s.(syscall.Signal)
	if number == syscall.SIGTERM || number == syscall.SIGINT || number == syscall.SIGQUIT {
		r.signaled.Store(true)
	}
	if r.group && ok {
		_ = syscall.Kill(-r.cmd.Process.Pid, number)
		return
	}
	_ = r.cmd.Process.Signal(s)
}

// Terminate asks the process to end; one that is stopped is made to hear it.
func (r *process) Terminate() {
	r.Signal(syscall.SIGTERM)
	r.Signal(syscall.SIGCONT)
}

func (r *process) Kill() { r.Signal(syscall.SIGKILL) }

// Signals are those that are meant for the command we run.
type Signals struct {
	C    chan os.Signal // to be passed on
	keys chan os.Signal // those that the command has from the terminal, as we do: nobody reads them, and they do not end us
}

// TakeSignals takes them until restore. Those that a key sends reach a command that shares our terminal by themselves.
func TakeSignals(shared bool) *Signals {
	list := []os.Signal{syscall.SIGTERM, syscall.SIGHUP, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGINT, syscall.SIGQUIT}
	s := &Signals{C: make(chan os.Signal, 8), keys: make(chan os.Signal, 1)}
	for _, one := range list {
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

func (s *Signals) Restore() {
	signal.Stop(s.C)
	signal.Stop(s.keys)
}

// The exit codes of a command that runs another one, besides that one's own, as env(1) and timeout(1) have them.
const (
	ExitNotLocked  = 124 // the lock was not had, so the other did not run
	ExitFailed     = 125 // we failed, or lost the lock while it ran
	exitCannotRun  = 126
	ExitNotFound   = 127
	ExitSignalBase = 128 // and the number of the signal that ended it
)

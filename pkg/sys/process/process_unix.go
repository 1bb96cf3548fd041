//go:build unix

package process

import (
	"context"
	"os"
	"os/exec"
	"syscall"
)

// Attributes returns how a child with the scope is started.
func (s Scope) Attributes() *syscall.SysProcAttr {
	a := &syscall.SysProcAttr{Setpgid: s == Background, Setsid: s == Session}
	if s != Session {
		stopWithParent(a)
	}
	return a
}

// Detach starts a child that outlives this process and its terminal.
func Detach(command func() *exec.Cmd) (*exec.Cmd, error) {
	cmd := command()
	cmd.SysProcAttr = Session.Attributes()
	return cmd, cmd.Start()
}

// A Group is a child and the processes that it starts.
type Group struct {
	leader *os.Process
	scope  Scope
}

// Start starts cmd. The caller waits for it, and then closes the Group.
func Start(cmd *exec.Cmd, scope Scope) (*Group, error) {
	cmd.SysProcAttr = scope.Attributes()
	if err := startUnrelaxed(cmd); err != nil {
		return nil, err
	}
	return &Group{cmd.Process, scope}, nil
}

// Signal sends a signal. It is no error if the processes have exited.
func (g *Group) Signal(s os.Signal) {
	if number, ok := s.(syscall.Signal); ok && g.scope != Foreground {
		_ = syscall.Kill(-g.leader.Pid, number)
		return
	}
	_ = g.leader.Signal(s)
}

// Terminate sends SIGTERM, and SIGCONT in case the processes are stopped.
func (g *Group) Terminate() {
	g.Signal(syscall.SIGTERM)
	g.Signal(syscall.SIGCONT)
}

// Kill sends SIGKILL.
func (g *Group) Kill() { g.Signal(syscall.SIGKILL) }

// Runs reports whether a process is left after the child has exited.
func (g *Group) Runs() bool { return g.scope != Foreground && groupRuns(g.leader.Pid) }

// Close leaves the remaining processes running. A process group has nothing to free.
func (g *Group) Close() {}

// Exists reports whether a process has that ID.
func Exists(pid int) bool { return syscall.Kill(pid, 0) != syscall.ESRCH }

// Shell returns the command that runs a line in the system's shell.
func Shell(ctx context.Context, line string) *exec.Cmd {
	return exec.CommandContext(ctx, "sh", "-c", line)
}

// Forwarded are the signals that a program passes on to a command that it runs for the user.
var Forwarded = []os.Signal{syscall.SIGTERM, syscall.SIGHUP, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGINT, syscall.SIGQUIT}

// Terminate sends SIGTERM to one process.
func Terminate(p *os.Process) error { return p.Signal(syscall.SIGTERM) }

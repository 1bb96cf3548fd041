//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// endTime is the time between SIGTERM and SIGKILL.
const endTime = 15 * time.Second

// A processGroup is the set of a tool's processes, on both sides. It is used by one goroutine.
type processGroup struct {
	env     []string
	log     *os.File // what they print
	running []*process
	past    time.Duration // CPU time of processes that have exited
}

type process struct {
	cmd   *exec.Cmd
	ended chan struct{} // closed when it has exited
	side  string        // near or distant, if it can be stopped alone
}

// spawn starts a long-running process.
func (c *processGroup) spawn(program string, args ...string) error {
	p := &process{cmd: exec.Command(program, args...), ended: make(chan struct{})}
	p.cmd.Env, p.cmd.Stdout, p.cmd.Stderr = c.env, c.log, c.log
	// Only this program gets Ctrl-C, and stops the others in order.
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := p.cmd.Start(); err != nil {
		return fmt.Errorf("start %s: %w", program, err)
	}
	go func() { // ends with the process; stop waits for it
		_ = p.cmd.Wait()
		close(p.ended)
	}()
	c.running = append(c.running, p)
	return nil
}

// call runs a process to completion.
func (c *processGroup) call(ctx context.Context, program string, args ...string) error {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env, cmd.Stdout, cmd.Stderr = c.env, c.log, c.log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = endTime
	err := cmd.Run()
	if cmd.ProcessState != nil {
		c.past += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}
	if err != nil {
		return fmt.Errorf("run %s: %w; %s", filepath.Base(program), err, c.logTail())
	}
	return nil
}

// alive returns an error if one of the processes has exited.
func (c *processGroup) alive() error {
	for _, p := range c.running {
		select {
		case <-p.ended:
			return fmt.Errorf("%s has ended unasked: %v; %s", filepath.Base(p.cmd.Path), p.cmd.ProcessState, c.logTail())
		default:
		}
	}
	return nil
}

// logTail returns the end of the log.
func (c *processGroup) logTail() string {
	text, err := os.ReadFile(c.log.Name())
	if err != nil {
		return "its log is lost"
	}
	return "its log ends: " + strings.TrimSpace(string(text[max(0, len(text)-500):]))
}

// stop terminates all processes and their descendants, first with SIGTERM and then with SIGKILL.
func (c *processGroup) stop() error {
	family := c.family()
	for _, p := range c.running {
		_ = p.cmd.Process.Signal(syscall.SIGTERM) // it may have ended already
	}
	var errs []error
	deadline := time.After(endTime)
	for _, p := range c.running {
		select {
		case <-p.ended:
			continue
		case <-deadline:
			deadline = time.After(0) // all share one deadline
		}
		errs = append(errs, fmt.Errorf("%s did not end in %v: killed", filepath.Base(p.cmd.Path), endTime))
		_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL)
		<-p.ended
	}
	for _, orphan := range family { // such as sshd's, outside our process groups; the start time detects a reused pid
		if s, ok := readStat(orphan.pid); ok && s.started == orphan.started {
			_ = syscall.Kill(orphan.pid, syscall.SIGKILL)
		}
	}
	for _, p := range c.running {
		c.past += p.cmd.ProcessState.UserTime() + p.cmd.ProcessState.SystemTime()
	}
	c.running = nil
	return errors.Join(errs...)
}

// stopSide is stop for the processes of one side.
func (c *processGroup) stopSide(side string) error {
	others := slices.DeleteFunc(slices.Clone(c.running), func(p *process) bool { return p.side == side })
	c.running = slices.DeleteFunc(c.running, func(p *process) bool { return p.side != side })
	err := c.stop()
	c.running = others
	return err
}

// family returns the running processes and all that descend from them.
func (c *processGroup) family() []procStat {
	var roots []int
	for _, p := range c.running {
		roots = append(roots, p.cmd.Process.Pid)
	}
	return descendants(allStats(), roots)
}

// cpu returns the CPU time that the running processes have used so far.
func (c *processGroup) cpu() time.Duration {
	var sum time.Duration
	for _, s := range c.family() {
		sum += s.cpu
	}
	return sum
}

// written returns how many bytes the running processes have written so far, to files and sockets, including their
// exited children. It is 0 if the system does not report it.
func (c *processGroup) written() (sum int64) {
	for _, s := range c.family() {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", s.pid)) // it may have ended
		sum += parseWritten(text)
	}
	return sum
}

// memory returns the proportional set size of all running processes, in bytes. ok is false if the system does not
// report it.
func (c *processGroup) memory() (sum int64, ok bool) {
	for _, s := range c.family() {
		n, err := readPSS(s.pid)
		if err != nil {
			return 0, false
		}
		sum += n
	}
	return sum, sum > 0
}

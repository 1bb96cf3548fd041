package sshconn

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"resonate/pkg/sys/errkind"
	"resonate/pkg/sys/process"
)

const (
	maxStderr     = 4 << 10                // how much of the end of a command's standard error is kept
	commandGrace  = 250 * time.Millisecond // between SIGTERM and SIGKILL
	commandReaped = time.Second            // how long to wait for the exit after the output ends
)

// DialProgram starts a command, such as ssh(1), and returns its standard input and output as a connection. The command
// runs in a new session, so it cannot prompt the user, and Ctrl-C in the terminal does not reach it. ctx applies only
// to starting it. When the command exits, reads fail with the Tail.Reason of its standard error. Close ends its input,
// and waits for as long as maxWait. It then terminates the command and its children within a second, and waits for
// that.
func DialProgram(ctx context.Context, cmd *exec.Cmd, maxWait time.Duration) (net.Conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	c := &commandConn{cmd: cmd, maxWait: maxWait, reaped: make(chan struct{})}
	c.cmd.Stderr = &c.stderr
	c.cmd.WaitDelay = commandGrace // its children may hold standard error open
	if err := c.start(); err != nil {
		return nil, fmt.Errorf("start command %s: %w", cmd.Args[0], err)
	}
	go c.reap() // exits with the command, for which Close waits
	return c, nil
}

// commandConn is a connection over a command's standard input and output.
type commandConn struct {
	cmd     *exec.Cmd
	group   *process.Group
	in, out pipeEnd // our ends: in is written, out is read
	drained func()  // see withDeadlines
	stderr  Tail
	closing sync.Once

	maxWait time.Duration // how long Close waits for the command to exit by itself

	reaped chan struct{}
	ended  error // valid once reaped is closed
}

// A pipeEnd is one end of a pipe that has deadlines.
type pipeEnd interface {
	io.ReadWriteCloser
	SetReadDeadline(time.Time) error
	SetWriteDeadline(time.Time) error
}

// start creates the pipes and starts the command.
func (c *commandConn) start() error {
	theirIn, in, err := os.Pipe()
	if err != nil {
		return err
	}
	defer theirIn.Close()
	out, theirOut, err := os.Pipe()
	if err != nil {
		in.Close()
		return err
	}
	defer theirOut.Close()
	widenPipe(theirIn)
	widenPipe(theirOut)
	c.cmd.Stdin, c.cmd.Stdout = theirIn, theirOut
	if c.group, err = process.Start(c.cmd, process.Session); err != nil {
		in.Close()
		out.Close()
		return err
	}
	c.in, c.out, c.drained = withDeadlines(in, out)
	return nil
}

// reap waits for the command, and kills any processes left in its process group.
func (c *commandConn) reap() {
	c.ended = c.cmd.Wait()
	c.group.Kill() // the PID is not reused this soon
	c.group.Close()
	close(c.reaped)
}

func (c *commandConn) Read(p []byte) (int, error) {
	n, err := c.out.Read(p)
	if n == 0 && errors.Is(err, io.EOF) {
		err = c.exitError()
	}
	return n, err
}

func (c *commandConn) Write(p []byte) (int, error) {
	n, err := c.in.Write(p)
	if errkind.Is(err, syscall.EPIPE) || errors.Is(err, io.ErrClosedPipe) {
		err = c.exitError()
	}
	return n, err
}

// exitError returns the reason why the output ended, waiting briefly for the command to exit.
func (c *commandConn) exitError() error {
	select {
	case <-c.reaped:
	case <-time.After(commandReaped):
		return io.EOF
	}
	words := c.stderr.Reason()
	switch {
	case words != "":
		return &process.ExitError{Program: c.cmd.Args[0], Code: c.cmd.ProcessState.ExitCode(), Reason: words}
	case c.ended != nil && !errors.Is(c.ended, exec.ErrWaitDelay):
		return &process.ExitError{Program: c.cmd.Args[0], Code: c.cmd.ProcessState.ExitCode(), Reason: c.ended.Error()}
	}
	return io.EOF
}

func (c *commandConn) Close() error {
	c.closing.Do(func() {
		c.in.Close()
		c.out.Close()
		select {
		case <-c.reaped:
		case <-time.After(c.maxWait):
		}
		for _, end := range []func(){c.group.Terminate, c.group.Kill} {
			select {
			case <-c.reaped:
				return // its PID may have been reused
			default:
				end()
			}
			select {
			case <-c.reaped:
			case <-time.After(commandGrace):
			}
		}
	})
	<-c.reaped
	c.drained()
	return nil
}

func (c *commandConn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *commandConn) SetReadDeadline(t time.Time) error  { return c.out.SetReadDeadline(t) }
func (c *commandConn) SetWriteDeadline(t time.Time) error { return c.in.SetWriteDeadline(t) }

func (c *commandConn) LocalAddr() net.Addr  { return commandAddr{} }
func (c *commandConn) RemoteAddr() net.Addr { return commandAddr{c.cmd.Args} }

// commandAddr is a command line in place of an address.
type commandAddr struct{ argv []string }

func (commandAddr) Network() string  { return "command" }
func (a commandAddr) String() string { return printable(strings.Join(a.argv, " "), maxBannerSize) }

// A Tail keeps the last of what is written to it.
type Tail struct {
	mu   sync.Mutex
	data []byte
}

func (t *Tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.data = append(t.data, p[max(0, len(p)-maxStderr):]...)
	t.data = append(t.data[:0], t.data[max(0, len(t.data)-maxStderr):]...)
	return len(p), nil
}

// aftermath matches the lines that ssh and kubectl print after the cause of a failure, such as a jump host's refusal.
var aftermath = regexp.MustCompile(`^(Connection (closed|reset) by |Disconnected from |(kex|ssh)_exchange_identification: |` +
	`stdio forwarding failed|Host key verification failed|command terminated with exit code )`)

// Reason returns why a program with this standard error has failed: the last line that is not empty. If that only
// follows from an earlier one, or is indented, the earlier one precedes it.
func (t *Tail) Reason() (reason string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, raw := range slices.Backward(strings.Split(string(t.data), "\n")) {
		line := printable(raw, maxBannerSize)
		switch follows := aftermath.MatchString(line) || strings.HasPrefix(raw, "  "); {
		case line == "":
		case !follows && reason == "":
			return line
		case !follows:
			return printable(strings.TrimSuffix(line, ".")+"; "+reason, maxBannerSize)
		case reason == "" || strings.HasPrefix(line, "Host key"):
			reason = line
		}
	}
	return reason
}

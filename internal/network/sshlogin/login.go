package sshlogin

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"

	"github.com/xtaci/smux"

	"resonate/syncproto/sshconn"
)

// The lines by which a login says what follows.
const (
	streamsLine = "resonate-streams-1"
	scriptLine  = "resonate-script"
	// A server that forces the command "resonate serve -stdio" runs no script, and begins with this.
	forcedStart = "resonate-stdio-1 "
)

// streamsScript serves streams, if resonate there has the flag.
const streamsScript = `echo; exec resonate serve -streams -dir "$1"`

// chooseScript returns what precedes the script of a request. It serves streams instead, unless resonate is missing
// there, does not run, or is too old for the flags. The scripts then install it, or report the cause.
func chooseScript(onePass bool) string {
	choice := `*-streams*) ` + streamsScript
	if onePass {
		choice = `*-one-pass*) echo; exec resonate serve -streams -one-pass -dir "$1"`
	}
	return `case $(resonate serve -h 2>&1) in ` + choice + `;; esac; echo; echo ` + scriptLine + `; `
}

// maxOutput bounds what login scripts may print before one of those lines.
const maxOutput = 64 << 10

// streamConfig is part of the format. The session in the streams has its own keep-alives.
var streamConfig = &smux.Config{
	Version: 2, KeepAliveDisabled: true, MaxFrameSize: 1<<16 - 1, MaxStreamBuffer: 2 << 20, MaxReceiveBuffer: 8 << 20,
}

// A login is an ssh process that carries streams.
type login struct {
	net.Conn
	session *smux.Session
	ended   atomic.Bool
}

// newLogin takes ownership of conn.
func newLogin(conn net.Conn) (_ *login, err error) {
	l := &login{Conn: conn}
	if l.session, err = smux.Client(l, streamConfig); err != nil {
		conn.Close()
		return nil, err
	}
	return l, nil
}

func (l *login) Read(p []byte) (int, error) {
	n, err := l.Conn.Read(p)
	if err != nil {
		l.ended.Store(true)
	}
	return n, err
}

// close ends the login, and waits for ssh. l may be nil.
func (l *login) close() {
	if l != nil {
		l.ended.Store(true)
		l.Conn.Close()
		l.session.Close()
	}
}

// open opens a stream of the shared login, or else logs in.
func (a *address) open(ctx context.Context, r Request) (net.Conn, error) {
	if a.shared == nil || a.shared.ended.Load() {
		a.shared.close()
		a.shared = nil
		if a.hadStreams {
			if conn, err := a.reopen(ctx, r); a.hadStreams {
				return conn, err
			}
		}
		conn, streams, err := logIn(ctx, r, a.onePass)
		if err != nil || !streams {
			return conn, err
		}
		if a.shared, err = newLogin(conn); err != nil {
			return nil, err
		}
		a.hadStreams = !a.onePass
	}
	return a.shared.open(ctx, r)
}

// reopen logs in to a machine that has served streams before. It does not ask the program for its flags, and sends the
// request along with the login, so that the node there starts a round trip sooner. If the login works and no streams
// follow, the machine has changed, and reopen clears hadStreams.
func (a *address) reopen(ctx context.Context, r Request) (first net.Conn, _ error) {
	var l *login
	var failed error
	_, err := dial(ctx, r.Address, streamsScript, func(started net.Conn, output *bufio.Reader) ([]byte, error) {
		l.close() // that of an earlier call
		frames := heldReader{output, make(chan struct{})}
		defer close(frames.released) // closing the login waits for this
		if l, failed = newLogin(withReader{started, frames}); failed == nil {
			first, failed = l.send(r) // a pipe has room for it
		}
		printed, streams, err := readChoice(output)
		a.hadStreams, failed = streams || err != nil && len(printed) == 0, cmp.Or(err, failed)
		return nil, failed
	})
	if err = cmp.Or(err, failed); err != nil || !a.hadStreams {
		l.close()
		return nil, err
	}
	a.shared = l
	return first, nil
}

// A heldReader waits until another reader of the same input has finished.
type heldReader struct {
	input    io.Reader
	released chan struct{}
}

func (r heldReader) Read(p []byte) (int, error) {
	<-r.released
	return r.input.Read(p)
}

func (l *login) open(ctx context.Context, r Request) (net.Conn, error) {
	defer context.AfterFunc(ctx, l.close)()
	conn, err := l.send(r)
	if err != nil {
		l.close()
	}
	return conn, err
}

// send opens a stream, and writes the request.
func (l *login) send(r Request) (net.Conn, error) {
	s, err := l.session.OpenStream()
	if err == nil {
		_, err = s.Write(append([]byte{byte(r.Kind)}, r.Argument...))
	}
	switch {
	case err != nil:
		return nil, err
	case r.Kind == Node:
		return nodeStream{stream{s}, l}, nil
	}
	return stream{s}, nil
}

// logIn logs in, and reports whether streams follow. Otherwise the connection has all that the script prints.
func logIn(ctx context.Context, r Request, onePass bool) (conn net.Conn, streams bool, err error) {
	script := chooseScript(onePass) + r.Script
	conn, err = dial(ctx, r.Address, script, func(_ net.Conn, output *bufio.Reader) (printed []byte, err error) {
		if printed, streams, err = readChoice(output); streams {
			printed = nil
		}
		return printed, err
	})
	return conn, streams, err
}

// dial starts a script at an address, and waits until begin has read the start of its output. The connection begins
// with what that returns, and reports why the script has ended. But a refusal is returned as an error, with a remedy.
func dial(ctx context.Context, addr, script string, begin func(net.Conn, *bufio.Reader) ([]byte, error)) (conn net.Conn, err error) {
	a, err := Parse(addr)
	if err != nil {
		return nil, err
	}
	err = a.attempt(ctx, func() error {
		cmd, err := a.Command(context.WithoutCancel(ctx), a.Script(script))
		if err != nil {
			return err
		}
		started, err := sshconn.DialProgram(ctx, cmd, 0)
		if err != nil {
			return err
		}
		stop := context.AfterFunc(ctx, func() { started.Close() })
		output := bufio.NewReaderSize(started, 64<<10)
		printed, err := begin(started, output)
		switch {
		case !stop():
			err = context.Cause(ctx)
		case err == nil || !Refused(err) && !isOldSSH(err):
			conn = withReader{started, io.MultiReader(bytes.NewReader(printed), output)}
			return nil
		}
		started.Close()
		return err
	})
	return conn, err
}

// readChoice reads up to the line that says what follows, and returns the other lines. err is set if the output
// ends first.
func readChoice(r *bufio.Reader) (printed []byte, streams bool, err error) {
	for len(printed) < maxOutput {
		line, err := r.ReadSlice('\n')
		switch string(line) {
		case streamsLine + "\n":
			return printed, true, nil
		case scriptLine + "\n":
			return printed, false, nil
		}
		printed = append(printed, line...)
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return printed, false, err
		}
		if bytes.HasPrefix(line, []byte(forcedStart)) {
			break
		}
	}
	return printed, false, nil
}

// A stream delivers all that has arrived before it reports the end of the login.
type stream struct{ net.Conn }

func (s stream) Read(p []byte) (int, error) {
	n, err := s.Conn.Read(p)
	if n == 0 && err != nil { // the library may report the end first, if the last data came while it waited
		return s.Conn.Read(p)
	}
	return n, err
}

// A nodeStream ends its login when it is closed. The line may be dead, and the next session must not wait for it.
type nodeStream struct {
	stream
	login *login
}

func (s nodeStream) Close() error {
	s.login.close()
	return nil
}

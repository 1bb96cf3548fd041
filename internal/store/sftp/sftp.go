// Package sftp is the backend for a directory on an SFTP server. It runs the user's ssh program, with the user's
// configuration and keys, and starts it again when the connection was lost, or closed as idle. The stores
// of a process that are in one account share that login: their polls come at the same time.
package sftp

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pkg/sftp"

	"resonate/internal/network/sshlogin"
	"resonate/internal/store/backend"
)

const (
	// cancelGrace is how long a cancelled call may clean up. SFTP cannot cancel a request, so the connection is then
	// closed.
	cancelGrace = time.Second
	// idleTime is how long a connection stays open without a call. Providers allow an account only a few at a time.
	idleTime = 5 * time.Second
	// maxReceived is how many bytes the server may send before any call ends. It bounds a listing, which package sftp
	// collects in memory.
	maxReceived = 256 << 20
)

// servers has a *server for each sshlogin.Target that this process has used. An idle one has no login.
var servers sync.Map

// New returns the backend for an address of the kind SFTP.
func New(a backend.Address, m backend.Meter) backend.Backend {
	target := sshlogin.Target{User: a.User, Host: a.Host, Port: a.Port}
	s, _ := servers.LoadOrStore(target, newServer(target, func(ctx context.Context) (io.ReadWriteCloser, error) {
		return target.DialSubsystem(ctx, "sftp")
	}))
	return s.(*server).backend(a.Path, m)
}

type dialer func(context.Context) (io.ReadWriteCloser, error)

func newServer(target sshlogin.Target, dial dialer) *server {
	s := &server{target: target, dial: dial, turn: make(chan struct{}, 1)}
	s.silence.Expired = func() { s.hangUp(backend.ErrSilent) }
	return s
}

func (s *server) backend(dir string, m backend.Meter) backend.Backend {
	return backend.OnVolume(volume{s, dir}, s.silence.Excuse(m))
}

// A volume is a directory on a server.
type volume struct {
	*server
	dir string
}

// Remove implements backend.Volume.
func (v volume) Remove(ctx context.Context) error {
	return v.Use(ctx, false, func(f backend.Files) error { return f.Remove(".") })
}

// Use implements backend.Volume.
func (v volume) Use(ctx context.Context, create bool, f func(backend.Files) error) error {
	return v.use(ctx, func(client *sftp.Client) error { return files{client, v.dir}.use(create, f) })
}

// A server is an account with at most one session, which all calls share.
type server struct {
	target  sshlogin.Target
	dial    dialer
	silence backend.Silence

	turn    chan struct{} // held to start a session
	current atomic.Pointer[session]

	mu    sync.Mutex
	calls int         // that are running
	idle  *time.Timer // closes the session; nil before the first call has ended
}

// busy keeps the session open until idleTime after done is called.
func (s *server) busy() (done func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.calls--; s.idle == nil {
			s.idle = time.AfterFunc(idleTime, func() { s.Close() })
		}
		s.idle.Reset(idleTime)
	}
}

// use calls f with the session's client, and again if the connection was lost.
func (s *server) use(ctx context.Context, f func(*sftp.Client) error) error {
	defer s.busy()()
	s.silence.Wait()
	defer s.silence.Done()
	for first := true; ; first = false {
		session, fresh, err := s.connect(ctx)
		if err != nil {
			return s.explain(ctx, err)
		}
		err = session.use(ctx, func() error { return f(session.client) })
		lost := session.lost()
		if err == nil || lost == nil {
			return err
		}
		// A connection that was idle may have died long ago, for example while this machine slept.
		if !first || ctx.Err() != nil || fresh && errors.Is(lost, backend.ErrSilent) {
			return s.explain(ctx, lost)
		}
	}
}

// explain gives the loss of a connection its kind.
func (s *server) explain(ctx context.Context, err error) error {
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, backend.ErrSilent) || errors.Is(err, backend.ErrTooMany):
		return err
	case sshlogin.Refused(err):
		return backend.Because(backend.ErrDenied, s.target.Explain(err))
	}
	return backend.Because(backend.ErrAway, backend.Quote(err.Error()))
}

// connect returns a session that is not known to be lost, and whether it is new.
func (s *server) connect(ctx context.Context) (_ *session, fresh bool, err error) {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return nil, false, ctx.Err()
	}
	if old := s.current.Load(); old != nil && old.lost() == nil {
		return old, false, nil
	}
	err = sshlogin.WithAnySSH(func() error { return s.start(ctx) })
	return s.current.Load(), true, err
}

// start replaces the current session. The caller has the turn.
func (s *server) start(ctx context.Context) error {
	s.disconnect()
	pipe, err := s.dial(ctx)
	if err != nil {
		return err
	}
	n := &session{pipe: pipe, silence: &s.silence}
	s.current.Store(n)
	s.silence.Heard() // a new connection has the whole time
	err = n.use(ctx, func() (err error) {
		n.client, err = sftp.NewClientPipe(n, n, sftp.UseFstat(true))
		return err
	})
	if err != nil {
		n.end(err)
		return n.lost()
	}
	return nil
}

func (s *server) hangUp(cause error) {
	if session := s.current.Load(); session != nil {
		session.end(cause)
	}
}

// Close implements backend.Volume. It does nothing while a call is running.
func (s *server) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.calls == 0 && s.idle != nil {
		s.idle.Stop()
		s.disconnect()
	}
	return nil
}

func (s *server) disconnect() {
	s.hangUp(errClosed)
	if old := s.current.Swap(nil); old != nil && old.client != nil {
		old.client.Close() // waits for its goroutine
	}
}

var errClosed = errors.New("the connection was closed")

// A session is one run of ssh. It is also the pipe of its client.
type session struct {
	pipe     io.ReadWriteCloser
	silence  *backend.Silence
	client   *sftp.Client
	received atomic.Int64 // since a call has ended

	mu    sync.Mutex
	cause error // why it has ended
}

// use runs f, and ends the session if f does not return soon after ctx is done.
func (s *session) use(ctx context.Context, f func() error) error {
	returned := make(chan struct{})
	defer close(returned)
	defer s.received.Store(0)
	defer context.AfterFunc(ctx, func() {
		select {
		case <-returned:
		case <-time.After(cancelGrace):
			s.end(errClosed)
		}
	})()
	return f()
}

// end closes the pipe, and keeps the first cause.
func (s *session) end(cause error) {
	s.mu.Lock()
	if s.cause == nil {
		s.cause = cause
	}
	s.mu.Unlock()
	s.pipe.Close()
}

func (s *session) lost() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cause
}

func (s *session) Read(p []byte) (int, error) {
	n, err := s.pipe.Read(p)
	if n > 0 {
		s.silence.Heard()
	}
	if s.received.Add(int64(n)) > maxReceived {
		n, err = 0, backend.ErrTooMany
	}
	return n, s.check(err)
}

func (s *session) Write(p []byte) (int, error) {
	n, err := s.pipe.Write(p)
	return n, s.check(err)
}

// check ends the session after an error of the pipe. The client never sees io.EOF from it, which it would take for the
// end of a file or of a listing.
func (s *session) check(err error) error {
	if err == nil {
		return nil
	}
	if err == io.EOF {
		err = errClosed
	}
	s.end(err)
	return errClosed
}

// Close is called by the client, when it cannot read or understand an answer.
func (s *session) Close() error {
	s.end(errors.New("the server does not speak SFTP, or its login prints text"))
	return nil
}

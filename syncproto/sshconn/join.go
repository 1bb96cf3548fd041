package sshconn

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"

	"resonate/internal/sleep"
)

// ErrMember is wrapped by the error for a joining node that is already a member, and can simply connect.
var ErrMember = errors.New("this node is already a member there")

const (
	memberUser  = "resonate"
	joinUser    = "join"
	joinChannel = "join@resonate"

	maxJoins      = 4
	joinTime      = 15 * time.Minute
	partingTime   = 2 * time.Second
	maxSecretSize = 256
	maxGuessPause = 5 * time.Second

	// Banners sent to a refused joiner. Joiners of every release compare the text, so it must not change.
	memberRefusal = "its key is a member's already"
	guessRefusal  = "the code is wrong, has expired or was used"
	crowdRefusal  = "too many machines are joining at once: try again in a moment"
)

// Joining admits strangers that present the secret of an invitation. They get one stream and nothing else. Its
// functions are called concurrently.
type Joining struct {
	// Open reports whether an invitation is open. If none is, a joiner is refused like any other stranger.
	Open func() bool
	// Check verifies the secret presented by the owner of key. A nil error admits the joiner, and may use up the
	// secret. A *GuessError delays the reply.
	Check func(key ssh.PublicKey, secret []byte, remote net.Addr) error
	// Serve talks to the stranger on its stream. ctx is done when the connection closes, when the mesh stops, or after
	// 15 minutes; Serve must then return. The stream is closed when Serve returns.
	Serve func(ctx context.Context, key ssh.PublicKey, remote net.Addr, s Stream) error
}

// GuessError is an error of Joining.Check that delays the reply, to slow down guessing.
type GuessError struct {
	Err   error
	Pause time.Duration // before the answer; at most 5 s
}

func (e *GuessError) Error() string { return e.Err.Error() }
func (e *GuessError) Unwrap() error { return e.Err }

// offerJoin checks the key that a joiner offers. The joiner proves afterwards that it owns the key.
func (v *serverAuth) offerJoin(meta ssh.ConnMetadata, key ssh.PublicKey) (*ssh.Permissions, error) {
	e := v.endpoint
	err := e.permit(key)
	switch {
	case err == nil:
		v.refused = true
		return nil, &ssh.BannerError{Err: ErrMember, Message: memberRefusal}
	case key.Type() != ssh.KeyAlgoED25519, !errors.Is(err, ErrUntrusted), e.joining == nil, !e.joining.Open():
		return nil, v.refuse(meta, key, err)
	}
	return &ssh.Permissions{ExtraData: map[any]any{joinerKey{}: key}}, nil
}

// checkSecret checks the secret of a stranger whose key is verified. All wrong secrets get the same reply.
func (v *serverAuth) checkSecret(key ssh.PublicKey, meta ssh.ConnMetadata, secret []byte) (*ssh.Permissions, error) {
	e := v.endpoint
	select {
	case e.joins <- struct{}{}:
	default:
		v.refused = true
		return nil, &ssh.BannerError{Err: errors.New(crowdRefusal), Message: crowdRefusal}
	}
	err := errors.New("secret is too long")
	if len(secret) <= maxSecretSize {
		err = e.joining.Check(key, secret, meta.RemoteAddr())
	}
	if err == nil {
		v.joins = true
		return &ssh.Permissions{ExtraData: map[any]any{joinerKey{}: key}}, nil
	}
	<-e.joins
	v.refused = true
	host, _, _ := net.SplitHostPort(meta.RemoteAddr().String())
	if e.notices.due(host, "guess", time.Now()) {
		e.log.Warn("refused a machine that tried to join", "remote", meta.RemoteAddr().String(), "key", ssh.FingerprintSHA256(key), "err", err)
	}
	var guess *GuessError
	if errors.As(err, &guess) {
		sleep.For(v.ctx, min(guess.Pause, maxGuessPause))
	}
	return nil, &ssh.BannerError{Err: err, Message: guessRefusal}
}

// serveJoin serves the connection of an invited stranger, until it ends.
func (e *Endpoint) serveJoin(ctx context.Context, a *acceptedConn) {
	defer func() { <-e.joins }()
	ctx, cancel := context.WithTimeout(ctx, e.timing.join)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { a.conn.Close() })
	defer stop()
	late := time.AfterFunc(e.timing.handshake, cancel) // if no channel is opened
	defer late.Stop()
	e.log.Info("a new machine is joining with an invitation code", "remote", a.conn.RemoteAddr().String(), "key", ssh.FingerprintSHA256(a.key))
	var wg sync.WaitGroup
	wg.Go(func() { ssh.DiscardRequests(a.requests) })
	wg.Go(func() {
		a.conn.Wait()
		cancel()
	})
	wg.Go(func() { keepAlive(ctx, a.conn, a.wire, e.keepalive) })
	opened := false
	for c := range a.channels {
		if opened || c.ChannelType() != joinChannel {
			c.Reject(ssh.Prohibited, "a joining machine may open only one channel")
			continue
		}
		opened = true
		late.Stop()
		channel, requests, err := c.Accept()
		if err != nil {
			cancel()
			continue
		}
		wg.Go(func() { ssh.DiscardRequests(requests) })
		wg.Go(func() {
			e.serveJoinStream(ctx, a, &stream{Channel: channel})
			cancel()
		})
	}
	wg.Wait()
}

// keepAlive sends keep-alives on a join connection, and closes it after two intervals of silence. So a vanished joiner
// frees its slot, and a joiner does not wait forever for a vanished inviter. ctx must be done when the connection
// closes; heed then returns.
func keepAlive(ctx context.Context, conn ssh.Conn, w *wire, every time.Duration) {
	var asking sync.WaitGroup
	asking.Go(func() {
		for ctx.Err() == nil {
			conn.SendRequest(keepaliveRequest, true, nil) // usually refused, which also shows life
			sleep.For(ctx, every)
		}
	})
	for ctx.Err() == nil && w.silence() < 2*every {
		sleep.For(ctx, 2*every-w.silence())
	}
	conn.Close()
	asking.Wait()
}

// serveJoinStream runs Joining.Serve on the stream, and then gives the stranger time to read to the end.
func (e *Endpoint) serveJoinStream(ctx context.Context, a *acceptedConn, s *stream) {
	if err := e.joining.Serve(ctx, a.key, a.conn.RemoteAddr(), s); err != nil && ctx.Err() == nil {
		e.log.Warn("the new machine did not join", "remote", a.conn.RemoteAddr().String(), "key", ssh.FingerprintSHA256(a.key), "err", err)
	}
	s.Close()
	sleep.For(ctx, partingTime)
}

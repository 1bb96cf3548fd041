package sshconn

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"

	"resonate/pkg/timers"
)

// ErrMember is wrapped by the error for a joining node that is already a member, and can simply connect.
var ErrMember = errors.New("this node is already a member there")

const (
	memberUser  = "resonate"
	joinUser    = "join"
	joinChannel = "join@resonate"
	vouchWord   = "vouchers: " // starts the banner with the text of Joining.Vouch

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
	// Vouch returns the text by which this node shows a joiner that it knows the codes that the node maker has made, or
	// "". Anybody can get it. Vouch may be nil.
	Vouch func(maker Tag) string
	// NeedsCode reports whether a joiner has to present a secret although its key is trusted. It may be nil.
	NeedsCode func(key ssh.PublicKey) bool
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

// vouch returns the banner that a client gets before it has offered a key.
func (v *serverAuth) vouch(meta ssh.ConnMetadata) string {
	if j := v.endpoint.joining; meta.User() == joinUser && j != nil && j.Vouch != nil {
		if text := j.Vouch(wantedBy([]byte(string(meta.ClientVersion()) + "\n"))); text != "" {
			return vouchWord + text
		}
	}
	return ""
}

// offerJoin checks the key that a joiner offers. The joiner proves afterwards that it owns the key.
func (v *serverAuth) offerJoin(meta ssh.ConnMetadata, key ssh.PublicKey) (*ssh.Permissions, error) {
	e := v.endpoint
	err := e.permit(key)
	switch {
	case err == nil && e.joining != nil && e.joining.NeedsCode != nil && e.joining.NeedsCode(key):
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
	if e.notices.dueFor(meta.RemoteAddr(), "guess") {
		e.log.Warn("refused a machine that tried to join", "remote", meta.RemoteAddr().String(), "key", ssh.FingerprintSHA256(key), "err", err)
	}
	if guess, ok := errors.AsType[*GuessError](err); ok {
		timers.Sleep(v.ctx, min(guess.Pause, maxGuessPause))
	}
	return nil, &ssh.BannerError{Err: err, Message: guessRefusal}
}

// serveJoin serves the connection of an invited stranger, until it ends.
func (e *Endpoint) serveJoin(ctx context.Context, l *link) {
	defer func() { <-e.joins }()
	ctx, cancel := context.WithTimeout(ctx, e.timing.join)
	defer cancel()
	remote, fingerprint := l.conn.RemoteAddr(), ssh.FingerprintSHA256(l.key)
	e.log.Info("a new machine is joining with an invitation code", "remote", remote.String(), "key", fingerprint)
	wanted := func(kind string) bool { return kind == joinChannel }
	e.serveOne(ctx, l, wanted, "a joining machine may open only one channel", func(ctx context.Context, s *stream) {
		if err := e.joining.Serve(ctx, l.key, remote, s); err != nil && ctx.Err() == nil {
			e.log.Warn("the new machine did not join", "remote", remote.String(), "key", fingerprint, "err", err)
		}
		s.Close()
		timers.Sleep(ctx, partingTime) // so that the stranger can read to the end
		cancel()
	})
}

// serveOne serves a connection that is no part of a session, until it or ctx ends. It passes the first wanted channel
// to serve, and rejects all others with refusal. l is never started.
func (e *Endpoint) serveOne(ctx context.Context, l *link, wanted func(kind string) bool, refusal string, serve func(context.Context, *stream)) {
	ctx, cancel := context.WithCancel(ctx)
	defer l.wg.Wait()
	defer cancel()
	context.AfterFunc(ctx, l.close)
	late := time.AfterFunc(e.timing.handshake, cancel) // if no channel is opened
	defer late.Stop()
	l.discard(l.requests)
	l.wg.Go(func() { keepAlive(ctx, l.conn, l.wire, e.keepalive) })
	opened := false
	for c := range l.channels { // closed when the connection ends
		if opened || !wanted(c.ChannelType()) {
			c.Reject(ssh.Prohibited, refusal)
			continue
		}
		opened = true
		late.Stop()
		channel, requests, err := c.Accept()
		if err != nil {
			cancel()
			continue
		}
		l.discard(requests)
		l.wg.Go(func() { serve(ctx, &stream{Channel: channel}) })
	}
}

// keepAlive sends keep-alives on a join connection, and closes it after two intervals of silence. So a vanished joiner
// frees its slot, and a joiner does not wait forever for a vanished inviter. ctx must be done when the connection
// closes; keepAlive then returns.
func keepAlive(ctx context.Context, conn ssh.Conn, w *activityConn, every time.Duration) {
	var asking sync.WaitGroup
	asking.Go(func() {
		for ctx.Err() == nil {
			conn.SendRequest(keepaliveRequest, true, nil) // usually refused, which also shows life
			timers.Sleep(ctx, every)
		}
	})
	for ctx.Err() == nil && w.silence() < 2*every {
		timers.Sleep(ctx, 2*every-w.silence())
	}
	conn.Close()
	asking.Wait()
}

package sshconn

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"golang.org/x/crypto/ssh"
)

// peerKey and joinerKey are the keys in ssh.Permissions.ExtraData for the accepted public key of a member and of an
// invited stranger.
type (
	peerKey   struct{}
	joinerKey struct{}
)

// serverAuth is the state of an incoming connection during authentication.
type serverAuth struct {
	endpoint *Endpoint
	ctx      context.Context // ends with the mesh
	joins    bool            // it holds a slot of Endpoint.joins
	refused  bool            // it was refused with a reason
}

func (v *serverAuth) serverConfig() *ssh.ServerConfig {
	c := &ssh.ServerConfig{
		Config:                    algorithms(),
		PublicKeyAuthAlgorithms:   []string{ssh.KeyAlgoED25519},
		MaxAuthTries:              1,
		ServerVersion:             softwareVersion,
		PublicKeyCallback:         v.offer,
		VerifiedPublicKeyCallback: v.verified,
		BannerCallback:            v.vouch,
	}
	c.AddHostKey(v.endpoint.identity.signer)
	return c
}

// offer checks a key that the client offers, before the client has proved that it owns it.
func (v *serverAuth) offer(meta ssh.ConnMetadata, key ssh.PublicKey) (*ssh.Permissions, error) {
	if meta.User() == joinUser {
		return v.offerJoin(meta, key)
	}
	err := v.endpoint.permit(key)
	if err == nil && v.endpoint.mayDial != nil {
		err = v.endpoint.mayDial(key)
	}
	if err != nil {
		return nil, v.refuse(meta, key, err)
	}
	return &ssh.Permissions{ExtraData: map[any]any{peerKey{}: key}}, nil
}

// verified runs once the client has proved that it owns the key. That authenticates a member; a stranger must also
// present a secret.
func (v *serverAuth) verified(_ ssh.ConnMetadata, key ssh.PublicKey, p *ssh.Permissions, _ string) (*ssh.Permissions, error) {
	if p.ExtraData[peerKey{}] != nil {
		return p, nil
	}
	check := func(meta ssh.ConnMetadata, secret []byte) (*ssh.Permissions, error) {
		return v.checkSecret(key, meta, secret)
	}
	return nil, &ssh.PartialSuccessError{Next: ssh.ServerAuthCallbacks{PasswordCallback: check}}
}

// refuse rejects a key and logs that, since the user may have to act. The banner gives the client the reason, but
// reveals nothing about this node.
func (v *serverAuth) refuse(meta ssh.ConnMetadata, key ssh.PublicKey, err error) error {
	v.refused = true
	if remote, fingerprint := meta.RemoteAddr(), ssh.FingerprintSHA256(key); v.endpoint.notices.dueFor(remote, fingerprint) {
		v.endpoint.log.Warn("refused a connection", "remote", remote.String(), "key", fingerprint, "err", err)
	}
	message := trustRefusal
	if errors.Is(err, ErrForgotten) {
		message = forgottenRefusal
	}
	return &ssh.BannerError{Err: err, Message: message}
}

// accept does the server's half of the handshake, until ctx ends and within the
// deadline. On error the connection is closed. The link is not started. joins is set for an invited stranger, who
// holds a slot of Endpoint.joins.
func (e *Endpoint) accept(ctx context.Context, g *pendingConn) (l *link, joins bool, err error) {
	w := g.wire
	defer context.AfterFunc(ctx, func() { w.Close() })()
	if w.SetDeadline(time.Now().Add(e.timing.handshake)) != nil { // the connection does not support deadlines
		late := time.AfterFunc(e.timing.handshake, func() { w.Close() })
		defer late.Stop()
	}
	v := &serverAuth{endpoint: e, ctx: ctx}
	config := v.serverConfig()
	if _, forwarded := w.Conn.(*forwardedConn); forwarded {
		config.ServerVersion += " " + forwardedWord
	}
	c, channels, requests, err := ssh.NewServerConn(w, config)
	if !e.limiterOf(g).leave(g) && err == nil {
		err = errors.New("dropped in favour of newer connections")
	}
	if err != nil {
		if v.joins {
			<-e.joins
		}
		w.Close()
		// No warning: a daemon that does not know our key hangs up in the same way as a paired one that is stopping.
		if ctx.Err() == nil && !v.refused && !g.stray && e.notices.dueFor(w.RemoteAddr(), "") {
			e.log.Info("a connection closed before it authenticated: the other side is stopping, or is not paired with this node",
				"remote", w.RemoteAddr().String(), "err", err)
		}
		return nil, false, fmt.Errorf("accept %s: %w", w.RemoteAddr(), err)
	}
	w.SetDeadline(time.Time{})
	key := c.Permissions.ExtraData[peerKey{}]
	if v.joins {
		key = c.Permissions.ExtraData[joinerKey{}]
	}
	return newLink(c, w, key.(ssh.PublicKey), channels, requests), v.joins, nil
}

// hostCheck is the client's check of the host key, and what it found.
type hostCheck struct {
	want   *NodeID // nil accepts any permitted key
	permit func(ssh.PublicKey) error
	passed func(NodeID) // if not nil, it is called when the key is first accepted
	got    ssh.PublicKey
	err    error
	banner string
}

func (h *hostCheck) check(_ string, _ net.Addr, key ssh.PublicKey) error {
	first := h.got == nil // the keys are renewed from time to time
	h.got = key
	if h.want != nil && idOf(key) != *h.want {
		h.err = fmt.Errorf("another node answered: %s instead of %s, whose folder may be stopped", idOf(key), *h.want)
	} else {
		h.err = h.permit(key)
	}
	if first && h.err == nil && h.passed != nil {
		h.passed(idOf(key))
	}
	return h.err
}

// unpairedError is the refusal of a peer that does not know this node.
type unpairedError struct{ error }

func (e unpairedError) Unwrap() error { return e.error }

// unpaired reports whether err means that one of the two nodes does not trust the other.
func unpaired(err error) bool {
	var theirs unpairedError
	return errors.Is(err, ErrUntrusted) && !errors.Is(err, ErrNotServed) || errors.As(err, &theirs)
}

// dial connects to addr and does the client's half of the handshake, until ctx ends. If want is not nil, only that node
// is accepted. The link is not started.
func (e *Endpoint) dial(ctx context.Context, addr Address, want *NodeID) (*link, error) {
	conn, err := addr.open(ctx, e.timing.connect)
	if err != nil {
		return nil, err
	}
	return e.handshake(ctx, conn, addr, want, nil)
}

// handshake is the second half of dial. On error the connection is closed. For passed, see hostCheck.
func (e *Endpoint) handshake(ctx context.Context, conn net.Conn, addr Address, want *NodeID, passed func(NodeID)) (*link, error) {
	host := hostCheck{want: want, permit: e.permit, passed: passed}
	if want != nil {
		addr.To = want.Tag()
	}
	l, err := clientHandshake(ctx, newWire(conn, &e.rates), addr, &host, clientConfig(e.identity, memberUser, &host))
	switch {
	case err == nil:
		l.addr = addr
		return l, nil
	case host.err != nil || host.banner == "":
		err = explain(ctx, &host, err)
	case host.banner == forgottenRefusal:
		err = fmt.Errorf("%w: node %s reports that this %w: to join again, run on another machine: resonate invite", ErrRefused, idOf(host.got), ErrForgotten)
	default:
		err = fmt.Errorf("%w: node %s says of this node's key %s: %s: pair the two, with resonate invite there and resonate join here, or have the key trusted there: %s",
			ErrRefused, idOf(host.got), e.identity.id, host.banner, e.identity.AuthorizedKey())
		if host.banner == trustRefusal {
			err = unpairedError{err}
		}
	}
	return nil, fmt.Errorf("connect to %s: %w", addr.Name, err)
}

// open connects to a. limit applies to a TCP address.
func (a Address) open(ctx context.Context, limit time.Duration) (net.Conn, error) {
	if a.Dial == nil {
		return dialTCP(ctx, a.Name, limit)
	}
	conn, err := a.Dial(ctx)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", a.Name, err)
	}
	return conn, nil
}

func clientConfig(id *Identity, user string, host *hostCheck) *ssh.ClientConfig {
	return &ssh.ClientConfig{
		Config:            algorithms(),
		User:              user,
		Auth:              []ssh.AuthMethod{ssh.PublicKeys(id.signer)},
		HostKeyCallback:   host.check,
		HostKeyAlgorithms: []string{ssh.KeyAlgoED25519},
		BannerCallback: func(message string) error {
			host.banner = printable(message, maxBannerSize)
			return nil
		},
	}
}

// clientHandshake does the client's half of the handshake, until ctx ends. The link is not
// started. On error the connection is closed.
func clientHandshake(ctx context.Context, w *activityConn, addr Address, host *hostCheck, config *ssh.ClientConfig) (*link, error) {
	defer context.AfterFunc(ctx, func() { w.Close() })()
	if deadline, ok := ctx.Deadline(); ok {
		w.SetDeadline(deadline)
	}
	if _, sent := w.Conn.(*earlyConn); sent {
		addr.To = Tag{}
	}
	config.ClientVersion = clientVersion(addr.To)
	c, channels, requests, err := ssh.NewClientConn(w, addr.Name, config)
	if err != nil {
		w.Close()
		return nil, err
	}
	w.SetDeadline(time.Time{})
	return newLink(c, w, host.got, channels, requests), nil
}

// explain turns the SSH library's handshake error into one that the user can act on.
func explain(ctx context.Context, host *hostCheck, err error) error {
	var timeout net.Error
	switch {
	case host.err != nil:
		return host.err
	case ctx.Err() != nil, errors.As(err, &timeout) && timeout.Timeout():
		return fmt.Errorf("the SSH handshake timed out: check that resonate listens at this address: %w", err)
	}
	return err
}

package sshconn

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"golang.org/x/crypto/ssh"
)

// DialJoin connects to the node at an address with the secret of an invitation, and returns the join stream and
// the node's key. It first calls check with that key. Unless check returns nil, only the SSH key exchange is sent,
// which reveals nothing about this node. Dialling stops when ctx is done, or after about 15 seconds. Closing the stream
// closes the connection at once, so call CloseWrite and read to EOF first.
//
// The error wraps ErrMember if this node is already a member there, and ErrRefused if it is not admitted. It also wraps
// ErrUninvited if the secret is invalid or no invitation is open.
func DialJoin(ctx context.Context, at Address, id *Identity, check func(host ssh.PublicKey) error, secret []byte) (Stream, ssh.PublicKey, error) {
	return dialJoin(ctx, at, id, check, secret, defaultKeepalive)
}

func dialJoin(ctx context.Context, at Address, id *Identity, check func(host ssh.PublicKey) error, secret []byte, keepalive time.Duration) (Stream, ssh.PublicKey, error) {
	opening, cancel := context.WithTimeout(ctx, lookupTimeout+handshakeTimeout)
	defer cancel()
	addr := at.Name
	conn, err := at.open(opening, connectTimeout)
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel = context.WithTimeout(ctx, handshakeTimeout+maxGuessPause+goodbyeTime)
	defer cancel()
	host := hostCheck{permit: check}
	config := clientConfig(id, joinUser, &host)
	config.Auth = append(config.Auth, ssh.Password(string(secret)))
	l, err := clientHandshake(ctx, newWire(conn, nil), at, &host, config)
	if err != nil {
		return nil, nil, fmt.Errorf("join at %s: %w", addr, explainJoin(ctx, &host, err))
	}
	l.start(nil)
	channel, err := l.open(ctx, joinChannel, nil)
	if err != nil {
		l.shut()
		return nil, nil, fmt.Errorf("join at %s: open channel: %w", addr, err)
	}
	l.keepAlive(keepalive)
	return &joinStream{stream{Channel: channel}, l}, host.got, nil
}

// keepAlive closes the link when its other end has vanished.
func (l *link) keepAlive(every time.Duration) {
	ctx, cancel := context.WithCancel(context.Background())
	l.wg.Go(func() {
		defer cancel()
		<-l.gone
	})
	l.wg.Go(func() { keepAlive(ctx, l.conn, l.wire, every) })
}

// explainJoin turns the SSH library's handshake error into one that the user can act on.
func explainJoin(ctx context.Context, host *hostCheck, err error) error {
	switch host.banner {
	case "":
		return explain(ctx, host, err)
	case memberRefusal:
		return ErrMember
	case forgottenRefusal:
		return fmt.Errorf("%w: this %w there, and its key is no longer valid", ErrRefused, ErrForgotten)
	case trustRefusal:
		return fmt.Errorf("%w: %w", ErrRefused, uninvited("no invitation is open there: the code has expired, or was used"))
	case guessRefusal:
		return fmt.Errorf("%w: %w", ErrRefused, uninvited(host.banner))
	}
	return fmt.Errorf("%w: %s", ErrRefused, host.banner)
}

// ErrUninvited is wrapped by errors that a new invitation would fix.
var ErrUninvited = errors.New("not invited")

// uninvited is an ErrUninvited with a specific message.
type uninvited string

func (u uninvited) Error() string        { return string(u) }
func (u uninvited) Is(target error) bool { return target == ErrUninvited }

// joinStream is a joiner's stream. Closing it closes the connection.
type joinStream struct {
	stream
	link *link
}

var _ Stream = (*joinStream)(nil)

func (s *joinStream) Close() error {
	err := s.stream.Close()
	s.link.shut()
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

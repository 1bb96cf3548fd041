package sshconn

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/ssh"

	"resonate/pkg/timers"
)

// An Answer returns the secret to present to the node with a key, or an error if that node must not get it. vouchers is
// the node's result of Joining.Vouch.
type Answer func(host ssh.PublicKey, vouchers string) (secret []byte, err error)

// DialJoin connects to the node at an address with the secret of an invitation, and returns the join stream. Unless
// answer returns a secret, it sends only the SSH key exchange and the wish to join, which reveal nothing about this
// node. Dialling stops when ctx is done, or after about 15 seconds; but it waits for its turn if many machines join.
// Closing the stream closes the connection at once, so call CloseWrite and read to EOF first.
//
// The error wraps ErrMember if this node is already a member there, and ErrRefused if it is not admitted. It also wraps
// ErrUninvited if the secret is invalid or no invitation is open.
func DialJoin(ctx context.Context, at Address, id *Identity, answer Answer) (Stream, error) {
	for began := time.Now(); ; {
		s, err := dialJoin(ctx, at, id, answer, defaultKeepalive)
		if !errors.Is(err, errCrowd) || time.Since(began) > crowdTimeout || timers.Sleep(ctx, crowdPause+rand.N(crowdPause)) != nil {
			return s, err
		}
	}
}

const (
	crowdPause   = 400 * time.Millisecond // at least, before another attempt
	crowdTimeout = 2 * time.Minute
)

var errCrowd = errors.New(crowdRefusal)

func dialJoin(ctx context.Context, at Address, id *Identity, answer Answer, keepalive time.Duration) (Stream, error) {
	opening, cancel := context.WithTimeout(ctx, lookupTimeout+handshakeTimeout)
	defer cancel()
	addr := at.Name
	conn, err := at.open(opening, connectTimeout)
	if err != nil {
		return nil, err
	}
	ctx, cancel = context.WithTimeout(ctx, handshakeTimeout+maxGuessPause+goodbyeTime)
	defer cancel()
	l, err := joinHandshake(ctx, conn, at, id, answer)
	if err != nil {
		return nil, fmt.Errorf("join at %s: %w", addr, err)
	}
	l.start(nil)
	channel, err := l.open(ctx, joinChannel, nil)
	if err != nil {
		l.shut()
		return nil, fmt.Errorf("join at %s: open channel: %w", addr, err)
	}
	l.keepAlive(keepalive)
	return &joinStream{stream{Channel: channel}, l}, nil
}

// joinHandshake authenticates with what answer returns. It believes nothing of a node that answer refuses, in whichever
// order that node asks for the key and the secret, or if it asks for neither.
func joinHandshake(ctx context.Context, conn net.Conn, at Address, id *Identity, answer Answer) (*link, error) {
	var first atomic.Pointer[ssh.PublicKey]
	host := hostCheck{permit: func(key ssh.PublicKey) error {
		if first.CompareAndSwap(nil, &key); idOf(*first.Load()) != idOf(key) {
			return errors.New("the node has changed its key")
		}
		return nil
	}}
	var vouchers string
	secret := sync.OnceValues(func() ([]byte, error) { return answer(*first.Load(), vouchers) })
	config := clientConfig(id, joinUser, &host)
	refusal := config.BannerCallback
	config.BannerCallback = func(message string) error {
		if text, ok := strings.CutPrefix(message, vouchWord); ok {
			vouchers = text
			return nil
		}
		return refusal(message)
	}
	config.Auth = []ssh.AuthMethod{
		ssh.PublicKeysCallback(func() ([]ssh.Signer, error) {
			_, err := secret()
			return []ssh.Signer{id.signer}, err
		}),
		ssh.PasswordCallback(func() (string, error) {
			b, err := secret()
			return string(b), err
		}),
	}
	l, err := clientHandshake(ctx, newWire(conn, nil), at, &host, config)
	if first.Load() != nil {
		if _, refused := secret(); refused != nil {
			if l != nil {
				l.start(nil)
				l.shut()
			}
			return nil, refused
		}
	}
	if err != nil {
		return nil, explainJoin(ctx, &host, err)
	}
	return l, nil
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
		return fmt.Errorf("%w: %w", ErrRefused, uninvited("no invitation is open there: the code has expired, or was used or cancelled"))
	case crowdRefusal:
		return fmt.Errorf("%w: %w", ErrRefused, errCrowd)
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

package sshconn

import (
	"context"
	"errors"
	"fmt"
	"net"

	"golang.org/x/crypto/ssh"
)

// A trusted node that logs in as listUser gets one channel, on which Config.List writes the list of the folder's files.
// That is no session, so it replaces none, and changes nothing.
const (
	listUser    = "list"
	listChannel = "list@resonate"
	maxLists    = 4 // at a time
)

// serveList serves a connection of listUser, until it ends.
func (e *Endpoint) serveList(ctx context.Context, l *link) {
	defer e.lists.Add(-1)
	allowed, refusal := e.lists.Add(1) <= maxLists, "too many lists are requested at once"
	if e.mayList != nil {
		if err := e.mayList(l.key); err != nil {
			allowed, refusal = false, err.Error()
		}
	}
	wanted := func(kind string) bool { return allowed && kind == listChannel }
	e.serveOne(ctx, l, wanted, refusal, func(ctx context.Context, s *stream) {
		e.list(ctx, s)
		s.Close()
	})
}

// DialList connects to the node at addr, if permit accepts its key, and returns the stream on which it lists its files.
// Closing the stream closes the connection. The error wraps errors.ErrUnsupported if the node is of an earlier release.
func DialList(ctx context.Context, addr Address, id *Identity, permit func(ssh.PublicKey) error) (Stream, error) {
	return dialOne(ctx, addr, id, permit, listUser, listChannel)
}

// dialOne logs in as user, and opens the only channel of that connection.
func dialOne(ctx context.Context, addr Address, id *Identity, permit func(ssh.PublicKey) error, user, kind string) (Stream, error) {
	opening, cancel := context.WithTimeout(ctx, lookupTimeout+handshakeTimeout)
	defer cancel()
	dial := addr.Dial
	if dial == nil {
		dial = func(ctx context.Context) (net.Conn, error) { return dialTCP(ctx, addr.Name, connectTimeout) }
	}
	conn, err := dial(opening)
	if err != nil {
		return nil, err
	}
	ctx, cancel = context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	host := hostCheck{permit: permit}
	l, err := clientHandshake(ctx, newWire(conn, nil), addr, &host, clientConfig(id, user, &host))
	if err != nil && host.err == nil && host.banner != "" {
		return nil, fmt.Errorf("%w: %s", ErrRefused, host.banner)
	}
	if err != nil {
		return nil, explain(ctx, &host, err)
	}
	l.start(nil)
	channel, err := l.open(ctx, kind, nil)
	if err != nil {
		l.shut()
		if isUnknown(err) {
			err = errors.ErrUnsupported
		}
		return nil, err
	}
	return &joinStream{stream{Channel: channel}, l}, nil
}

// isUnknown reports whether err is the refusal of a channel whose type the peer does not know.
func isUnknown(err error) bool {
	rejected, ok := errors.AsType[*ssh.OpenChannelError](err)
	return ok && rejected.Reason == ssh.UnknownChannelType
}

package sshconn

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"golang.org/x/crypto/ssh"
)

// Kind names a type of extra stream on the control connection, besides the message stream. Such streams carry little
// data, and never wait behind bulk transfers.
type Kind string

const (
	RaftStream   Kind = "raft@resonate"   // the Raft log of the lock table, between voters
	LocksStream  Kind = "locks@resonate"  // requests to the lock table, and its replies and notifications
	OffersStream Kind = "offers@resonate" // one message about offered folders, and its receipt
	PassStream   Kind = "pass@resonate"   // a peer's reports during "resonate sync"
	AcceptStream Kind = "accept@resonate" // a connection to another node, whose folder was offered: see Session.Forward

	MembersStream Kind = "members@resonate" // each side's set of members; it also works without a session: see DialMembers
)

// maxInbound limits how many streams of each kind a peer may have open, including those that await their handler.
var maxInbound = map[Kind]int{RaftStream: 8, LocksStream: 4, OffersStream: 2, PassStream: 8, AcceptStream: 4, MembersStream: 2}

// Handler decides whether to accept a stream that the peer opens. It calls accept at most once, and must then close the
// stream. If it does not call accept, the peer is refused with the returned error. It must return when the session
// ends.
type Handler func(accept func() (Stream, error)) error

// extras are a session's streams beside those for messages and blocks.
type extras struct {
	mu       sync.Mutex
	handlers map[Kind]Handler
	open     map[Kind]int
}

// Handle sets the handler for incoming streams of a kind. Until then, they are refused.
func (s *Session) Handle(kind Kind, h Handler) {
	s.extras.mu.Lock()
	defer s.extras.mu.Unlock()
	s.extras.handlers[kind] = h
}

// Open opens a stream of a kind to the peer. If the peer refuses, the error wraps ErrRefused and includes its reason.
func (s *Session) Open(ctx context.Context, kind Kind) (Stream, error) {
	c, err := s.control.open(ctx, string(kind), nil)
	if err == nil {
		return &stream{Channel: c}, nil
	}
	var rejected *ssh.OpenChannelError
	switch {
	case s.ctx.Err() != nil:
		err = s.Err()
	case errors.As(err, &rejected):
		err = fmt.Errorf("%w: %s", ErrRefused, printable(rejected.Message, maxReasonSize))
	}
	return nil, fmt.Errorf("open %s: %w", kind, err)
}

// enter counts an incoming stream of a kind, and returns its handler.
func (x *extras) enter(kind Kind) (Handler, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	switch h := x.handlers[kind]; {
	case h == nil:
		return nil, errors.New("this kind of stream is not supported, or not ready yet")
	case x.open[kind] == maxInbound[kind]:
		return nil, fmt.Errorf("limit of %d open streams reached", maxInbound[kind])
	default:
		x.open[kind]++
		return h, nil
	}
}

func (x *extras) leave(kind Kind) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.open[kind]--
}

// offer passes an incoming stream to its handler, without blocking the connection.
func (s *Session) offer(kind Kind, c ssh.NewChannel) {
	h, err := s.extras.enter(kind)
	if err != nil {
		c.Reject(ssh.ResourceShortage, err.Error())
		return
	}
	s.control.wg.Go(func() { s.decide(kind, h, c) }) // safe: the caller is in the same WaitGroup
}

func (s *Session) decide(kind Kind, h Handler, c ssh.NewChannel) {
	accepted := false
	err := h(func() (Stream, error) {
		if s.ctx.Err() != nil {
			return nil, s.Err()
		}
		channel, requests, err := c.Accept()
		accepted = true
		if err != nil {
			s.extras.leave(kind)
			return nil, fmt.Errorf("accept %s: %w", kind, err)
		}
		s.control.discard(requests)
		return &stream{Channel: channel, release: func() { s.extras.leave(kind) }}, nil
	})
	if accepted {
		return
	}
	s.extras.leave(kind)
	if err == nil {
		err = errors.New("not wanted")
	}
	c.Reject(ssh.Prohibited, printable(err.Error(), maxReasonSize))
}

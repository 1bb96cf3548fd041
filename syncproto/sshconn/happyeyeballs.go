package sshconn

import (
	"context"
	"errors"
	"net"
	"time"
)

// The addresses of a peer are dialled in order, without waiting for the earlier ones to fail (as in RFC 8305). Most of
// a member's addresses are private ones, which from elsewhere only time out.
const (
	raceStep       = 40 * time.Millisecond  // between two addresses
	handshakeStep  = time.Second            // the same after an address has accepted the connection
	relayHeadStart = 300 * time.Millisecond // of the addresses over the relay
	moveHeadStart  = 3 * time.Second        // the same after a session was ended in order to move it
)

// race describes one attempt to reach a peer.
type race struct {
	addrs     []Address     // a relay comes last
	want      *NodeID       // nil accepts any permitted node
	ahead     int           // how many of addrs have a head start
	headStart time.Duration // the others are not dialled earlier
	retry     retry
	paired    bool        // the link is for a session, which needs a second one
	needless  func() bool // if set, it is asked before each address whether the peer has connected meanwhile
}

// raceResult is the outcome for one address.
type raceResult struct {
	index int
	link  *link
	err   error
}

// race returns the first link that reaches the peer, not started yet, or else an error for each address. An error that
// makes further tries pointless is returned alone.
func (m *Mesh) race(ctx context.Context, r race) (*link, attempts) {
	racing, stop := context.WithCancel(ctx)
	defer stop()
	began, next := time.Now(), time.NewTimer(0)
	defer next.Stop()
	opened, results := make(chan struct{}, len(r.addrs)), make(chan raceResult)
	failed, started, ended := make(attempts, len(r.addrs)), 0, 0
	startNext := func(after time.Duration) {
		if started == len(r.addrs) {
			return
		}
		if started >= r.ahead {
			after = max(after, r.headStart-time.Since(began))
		}
		next.Reset(after)
	}
	for startNext(0); ended < len(r.addrs); {
		select {
		case <-next.C:
			if r.needless != nil && r.needless() {
				return nil, attempts{errDuplicate}
			}
			i := started
			m.wg.Go(func() { m.runRacer(racing, r, i, opened, results) }) // safe: the dialler is in m.wg
			started++
			startNext(raceStep)
		case <-opened:
			startNext(handshakeStep)
		case result := <-results:
			switch {
			case result.err == nil:
				return result.link, nil
			case errors.Is(result.err, ErrRefused): // the peer itself has answered
				return nil, attempts{result.err}
			}
			failed[result.index] = result.err
			if ended++; ended == started {
				startNext(0)
			}
		case <-ctx.Done():
			return nil, attempts{ctx.Err()}
		}
	}
	return nil, failed
}

// runRacer dials one address. If the race ends during the handshake, it completes that and then closes the connection,
// so that the peer does not log a stranger.
func (m *Mesh) runRacer(racing context.Context, r race, i int, opened chan<- struct{}, results chan<- raceResult) {
	e, addr, result := m.endpoint, r.addrs[i], raceResult{index: i}
	opening, cancel := context.WithTimeout(racing, lookupTimeout+e.timeLimit(addr))
	defer cancel()
	conn, err := e.open(opening, addr, r.retry)
	if result.err = err; err == nil {
		opened <- struct{}{}
		ctx, cancel := context.WithTimeout(m.ctx, e.timeLimit(addr))
		defer cancel()
		result.link, result.err = m.shakeHands(ctx, conn, addr, r)
	}
	select {
	case results <- result:
	case <-racing.Done():
		if result.link != nil {
			result.link.dismiss()
		}
	}
}

// shakeHands makes a link of a connection. Over TCP it also begins the second one of a pair.
func (m *Mesh) shakeHands(ctx context.Context, conn net.Conn, addr Address, r race) (*link, error) {
	begun := make(chan *secondDial, 1)
	l, err := m.endpoint.handshake(ctx, conn, addr, r.want, func(id NodeID) {
		if r.paired && addr.Dial == nil {
			begun <- m.dialSecond(conn, id)
		}
	})
	select {
	case second := <-begun:
		if err != nil {
			second.drop()
		} else {
			l.second = second
		}
	default:
	}
	return l, err
}

// timeLimit returns the time allowed for each step from dialling addr to a session.
func (e *Endpoint) timeLimit(addr Address) time.Duration {
	if addr.isCommand() {
		return e.timing.command
	}
	return e.timing.handshake
}

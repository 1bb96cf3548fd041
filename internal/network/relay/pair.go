package relay

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"resonate/syncproto/sshconn"
)

// Reasons for which the relay refuses a call. It sends their texts.
var (
	// ErrAbsent means that the called node is not waiting at the relay.
	ErrAbsent       = errors.New("the peer is not connected to the relay")
	errTooManyPairs = errors.New("the relay has reached its limit of connections (-max-connections)")
	errTooManyCalls = errors.New("this node has too many connections through the relay")
	errBusy         = errors.New("the peer is getting too many calls")
)

const (
	pairSilence = 3 * time.Minute // after which a pair is closed; nodes send a keep-alive each minute
	partingTime = time.Second     // for the second direction of a pair to end after the first
	copyBuffer  = 8 << 10
	spliceTime  = time.Second
	// limitedWindow is the receive buffer under a rate limit. A large one would stay full for so long that the sender
	// takes the relay for dead.
	limitedWindow = 256 << 10
)

// A pair is a call: two tickets, and then the two connections that have claimed them. The caller's comes first.
type pair struct {
	caller  Prefix
	tickets [2]ticket
	claims  [2]chan net.Conn
}

// call rings a node, and returns the caller's ticket.
func (s *Server) call(ctx context.Context, caller sshconn.NodeID, called Prefix) (ticket, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := &pair{caller: prefixOf(caller)}
	w, u := s.waiting[called], s.usage[p.caller]
	if u == nil {
		u = &usage{}
	}
	switch {
	case w == nil:
		return ticket{}, ErrAbsent
	case s.pairs >= s.limits.Pairs:
		return ticket{}, errTooManyPairs
	case u.pairs >= maxPairsOfNode, u.unclaimed >= maxTicketsOfNode:
		return ticket{}, errTooManyCalls
	case len(w.rings) == cap(w.rings):
		return ticket{}, errBusy
	}
	for i := range p.tickets {
		rand.Read(p.tickets[i][:]) // documented never to fail
		p.claims[i] = make(chan net.Conn, 1)
		s.tickets[p.tickets[i]] = p.claims[i]
	}
	s.usage[p.caller], u.pairs, u.unclaimed, s.pairs = u, u.pairs+1, u.unclaimed+1, s.pairs+1
	w.rings <- callRequestMsg{p.tickets[1], caller} // never blocks: all senders hold the mutex
	s.wg.Go(func() { s.runPair(ctx, p) })           // safe: the caller's goroutine is in s.wg
	return p.tickets[0], nil
}

// claim hands a connection to the pair of its ticket.
func (s *Server) claim(t ticket, conn net.Conn) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	place := s.tickets[t]
	if place == nil {
		return errors.New("the ticket is unknown, used or expired")
	}
	delete(s.tickets, t)
	place <- conn
	return nil
}

// runPair waits for both connections, and passes bytes between them until either ends.
func (s *Server) runPair(ctx context.Context, p *pair) {
	defer s.release(p)
	conns := s.awaitClaims(ctx, p)
	closeBoth := func() {
		for _, c := range conns {
			if c != nil {
				c.Close()
			}
		}
	}
	defer closeBoth()
	if conns[0] == nil || conns[1] == nil {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, closeBoth)
	var other sync.WaitGroup
	defer other.Wait()
	oneWay := func(dst, src net.Conn) {
		s.pass(ctx, dst, src)
		// Close both ends soon, so that a node learns at once when its peer is gone.
		if tcp, ok := dst.(*net.TCPConn); ok {
			tcp.CloseWrite()
		}
		time.AfterFunc(partingTime, cancel)
	}
	other.Go(func() { oneWay(conns[0], conns[1]) })
	oneWay(conns[1], conns[0])
}

// awaitClaims returns the connections that have claimed the tickets in time. Afterwards the tickets are invalid.
func (s *Server) awaitClaims(ctx context.Context, p *pair) (conns [2]net.Conn) {
	ctx, cancel := context.WithTimeout(ctx, ticketTime)
	defer cancel()
	for i := range conns {
		select {
		case conns[i] = <-p.claims[i]:
		case <-ctx.Done():
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.usage[p.caller].unclaimed--
	for i, t := range p.tickets {
		delete(s.tickets, t)
		if len(p.claims[i]) > 0 { // in the last moment
			conns[i] = <-p.claims[i]
		}
	}
	return conns
}

func (s *Server) release(p *pair) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pairs--
	u := s.usage[p.caller]
	if u.pairs--; u.pairs == 0 {
		delete(s.usage, p.caller)
	}
}

// pass tells dst at which address the relay sees it, and then copies src to it until either fails or src is silent.
//
// Bulk data is copied by the kernel (splice, on Linux). That holds a pipe, of which a user may have only a few at full
// size. So an idle connection waits in a plain read.
func (s *Server) pass(ctx context.Context, dst, src net.Conn) {
	if tcp, ok := src.(*net.TCPConn); ok && s.rate != nil {
		tcp.SetReadBuffer(limitedWindow)
	}
	buf := make([]byte, copyBuffer)
	for data := appendAddr(nil, remoteOf(dst)); ; {
		stuck := time.Now().Add(pairSilence)
		dst.SetWriteDeadline(stuck)
		if _, err := dst.Write(data); err != nil {
			return
		}
		if len(data) == len(buf) && s.rate == nil {
			src.SetReadDeadline(time.Now().Add(spliceTime))
			n, err := io.Copy(dst, src)
			s.bytes.Add(uint64(n))
			if !errors.Is(err, os.ErrDeadlineExceeded) || !time.Now().Before(stuck) { // only the read may time out
				return
			}
		}
		src.SetReadDeadline(time.Now().Add(pairSilence))
		n, err := src.Read(buf)
		if err != nil || s.rate != nil && s.rate.WaitN(ctx, n) != nil {
			return
		}
		s.bytes.Add(uint64(n))
		data = buf[:n]
	}
}

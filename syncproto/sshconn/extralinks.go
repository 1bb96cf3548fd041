package sshconn

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"
)

// A TCP connection has at most one window in flight, a few megabytes on most systems. That cannot fill a fast network
// with a long round trip. So the dialling side adds extra block connections to a distant peer. A peer that does not
// support them refuses them, and the session uses only the pair.
const (
	distantRTT = 30 * time.Millisecond
	wideBlocks = 4           // block connections to a distant peer, including the pair's
	joinGrace  = time.Second // extra time for the extra connections, for busy machines
)

// extraLinks holds the extra block connections while they are being dialled.
type extraLinks struct {
	cancel   context.CancelFunc
	dialling sync.WaitGroup
	links    [wideBlocks - 1]*link // nil if the dial failed; valid once dialling is done
}

// dialExtra starts dialling the extra connections, until ctx is done. The caller must join or close them.
func (m *Mesh) dialExtra(ctx context.Context, id NodeID, addr Address) *extraLinks {
	f := &extraLinks{}
	ctx, f.cancel = context.WithCancel(ctx)
	for i := range f.links {
		f.dialling.Go(func() { f.links[i], _ = m.endpoint.dial(ctx, addr, &id) }) // a failed dial is skipped
	}
	return f
}

// join adds the dialled connections to the session before it starts. Dialling and pairing each time out after limit.
func (f *extraLinks) join(s *Session, t token, limit time.Duration) {
	late := time.AfterFunc(limit, f.cancel)
	defer late.Stop()
	f.dialling.Wait()
	var joining sync.WaitGroup
	for _, l := range f.links {
		if l != nil {
			joining.Go(func() { s.pairExtra(l, t, limit) })
		}
	}
	joining.Wait()
	f.cancel()
}

// close closes the dialled connections, and waits for that.
func (f *extraLinks) close() {
	f.cancel()
	f.dialling.Wait()
	for _, l := range f.links {
		if l != nil {
			l.dismiss()
		}
	}
}

// pairExtra asks the peer to accept l as an extra block connection. The peer may open channels on it as soon as it has
// replied.
func (s *Session) pairExtra(l *link, t token, limit time.Duration) {
	l.session.Store(s)
	l.start(nil)
	late := time.AfterFunc(limit, l.close)
	ok, _, err := l.conn.SendRequest(blocksRequest, true, t[:])
	if !late.Stop() || err != nil || !ok || !s.add(l) {
		l.shut()
	}
}

// add adds l as an extra block connection. It returns false if there are enough, or the session is ending.
func (s *Session) add(l *link) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil || len(s.blocks) >= wideBlocks {
		return false
	}
	l.session.Store(s)
	l.wire.bulk.Store(true)
	s.blocks = append(s.blocks, l)
	s.monitor(l)
	return true
}

// removeExtra removes an extra link from the session. It returns false if l belongs to the pair. The link's goroutines
// exit when it closes, and the session waits for them.
func (s *Session) removeExtra(l *link) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l == s.control || l == s.blocks[0] {
		return false
	}
	if i := slices.Index(s.blocks, l); i > 0 && s.ctx.Err() == nil {
		s.blocks = slices.Delete(s.blocks, i, i+1)
		s.wg.Go(l.shut)
	}
	return true
}

// links returns all connections, the control connection first.
func (s *Session) links() []*link {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Compact(append([]*link{s.control}, s.blocks...))
}

// leastUsed returns the block connection on which this side has the fewest channels open, and increments its count.
func (s *Session) leastUsed() *link {
	s.mu.Lock()
	defer s.mu.Unlock()
	least := slices.MinFunc(s.blocks, func(a, b *link) int { return cmp.Compare(a.opened.Load(), b.opened.Load()) })
	least.opened.Add(1)
	return least
}

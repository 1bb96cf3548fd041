package sshconn

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"
)

const (
	maxInLobby = 128
	lobbyStay  = 20 * time.Millisecond // before a silent connection may be closed for another
)

// An acceptLimiter bounds the connections that have not been given to a node yet. It limits only their number: the
// limits for each source are the node's, because a machine with a hundred folders opens hundreds of connections at
// once.
type acceptLimiter struct {
	places chan struct{} // semaphore

	mu     sync.Mutex
	silent []waitingConn // those whose version line is awaited, in order of arrival
}

type waitingConn struct {
	conn net.Conn
	came time.Time
}

// enter waits for a place, and returns false if ctx is done first. To make room it closes the connection that has been
// silent for longest. A node sends its line at once, so silent connections do not keep it out.
func (l *acceptLimiter) enter(ctx context.Context, conn net.Conn) bool {
	for {
		if len(l.places) == cap(l.places) {
			l.closeOldest()
		}
		select {
		case l.places <- struct{}{}:
			l.mu.Lock()
			defer l.mu.Unlock()
			l.silent = append(l.silent, waitingConn{conn, time.Now()})
			return true
		case <-time.After(lobbyStay):
		case <-ctx.Done():
			return false
		}
	}
}

func (l *acceptLimiter) closeOldest() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.silent) > 0 && time.Since(l.silent[0].came) >= lobbyStay {
		l.silent[0].conn.Close()
		l.silent = slices.Delete(l.silent, 0, 1)
	}
}

// readFirstBytes returns the first bytes of a connection that has entered, and false if it was closed to make room. A
// client that waits for the server's line sends none within limit.
func (l *acceptLimiter) readFirstBytes(ctx context.Context, conn net.Conn, limit time.Duration) (first []byte, open bool) {
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	conn.SetReadDeadline(time.Now().Add(limit))
	first = readFirst(conn)
	conn.SetReadDeadline(time.Time{})
	l.mu.Lock()
	defer l.mu.Unlock()
	before := len(l.silent)
	l.silent = slices.DeleteFunc(l.silent, func(v waitingConn) bool { return v.conn == conn })
	return first, len(l.silent) < before
}

// leave frees the place of a connection.
func (l *acceptLimiter) leave() { <-l.places }

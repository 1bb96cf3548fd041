package relay

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"resonate/pkg/timers"
	"resonate/syncproto/sshconn"
)

// maxStrangers limits the connections that have shown neither the secret nor a ticket yet.
const maxStrangers = 256

// Limits bound what those who know the secret can use of a relay.
type Limits struct {
	Nodes int   // waiting nodes
	Pairs int   // pairs, including those whose tickets are unclaimed
	Rate  int64 // bytes per second over all pairs; 0 means no limit
}

// DefaultLimits suit a small host.
var DefaultLimits = Limits{Nodes: 2000, Pairs: 4000}

const (
	maxPairsOfNode   = 256 // counted for the caller, so that calls cannot use up the called node's share
	maxTicketsOfNode = 32  // of those, the ones that are not claimed yet
	minRate          = 64 << 10
	acceptPause      = 100 * time.Millisecond
)

// A Server is a relay. Make it with NewServer, and Run it once.
type Server struct {
	keys   Keys
	limits Limits
	log    *slog.Logger
	rate   *rate.Limiter // nil: no limit

	strangers *sshconn.ConnLimiter
	wg        sync.WaitGroup

	calls, refusedCalls, refusedConns, bytes atomic.Uint64

	mu      sync.Mutex
	waiting map[Prefix]*waiter
	tickets map[ticket]chan<- net.Conn // unclaimed ones, with the place for the connection that claims each
	usage   map[Prefix]*usage          // by caller; outlasts its waiting connection
	pairs   int
}

// usage counts the pairs of one caller.
type usage struct{ pairs, unclaimed int }

// NewServer returns a relay with the given keys.
func NewServer(keys Keys, limits Limits, log *slog.Logger) *Server {
	s := &Server{
		keys: keys, limits: limits, log: log, strangers: sshconn.NewConnLimiter(maxStrangers),
		waiting: make(map[Prefix]*waiter), tickets: make(map[ticket]chan<- net.Conn), usage: make(map[Prefix]*usage),
	}
	if limits.Rate > 0 {
		perSecond := max(limits.Rate, minRate)
		s.rate = rate.NewLimiter(rate.Limit(perSecond), max(copyBuffer, int(min(perSecond/20, 1<<30))))
	}
	return s
}

// Run serves the connections of ln until ctx is done. It then closes ln and all connections, and returns nil.
func (s *Server) Run(ctx context.Context, ln net.Listener) error {
	ctx, cancel := context.WithCancel(ctx)
	defer s.wg.Wait()
	defer cancel()
	context.AfterFunc(ctx, func() { ln.Close() })
	logged := rate.Sometimes{Interval: time.Minute}
	for {
		conn, err := ln.Accept()
		switch {
		case err == nil:
			s.strangers.Enter(conn, remoteOf(conn).Addr())
			s.wg.Go(func() { s.serve(ctx, conn) })
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("accept connections: %w", err)
		default: // temporary, such as too many open files
			logged.Do(func() { s.log.Warn("cannot accept a connection", "err", err) })
			timers.Sleep(ctx, acceptPause)
		}
	}
}

// serve handles a new connection: it serves a waiting node, or hands the connection to its pair.
func (s *Server) serve(ctx context.Context, conn net.Conn) {
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	sshconn.LimitUnacked(conn)
	conn.SetDeadline(time.Now().Add(handshakeTime))
	o, err := readOpening(conn)
	switch {
	case err != nil:
	case o.ssh != nil:
		err = s.serveWaiter(ctx, conn, o.ssh)
	default:
		err = s.claim(o.ticket, conn)
	}
	s.strangers.Leave(conn)
	if err != nil {
		conn.Close()
		s.refusedConns.Add(1)
		s.log.Debug("refused a connection", "remote", conn.RemoteAddr().String(), "err", err)
	}
}

// ServeHTTP serves the relay's metrics in Prometheus's text format. docs/advanced/relay.md lists them.
func (s *Server) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	s.mu.Lock()
	nodes, pairs := len(s.waiting), s.pairs
	s.mu.Unlock()
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	for _, m := range []struct {
		name, help string
		value      any
	}{
		{"nodes", "Nodes that are waiting for calls.", nodes},
		{"connections", "Connections between two nodes, including those being set up.", pairs},
		{"handshakes", "Connections that have not authenticated yet.", s.strangers.Len()},
		{"calls_total", "Calls that were put through.", s.calls.Load()},
		{"refused_calls_total", "Calls that were refused because of a limit.", s.refusedCalls.Load()},
		{"refused_connections_total", "Connections without the secret or a ticket, or beyond a limit.", s.refusedConns.Load()},
		{"bytes_total", "Bytes that were passed between nodes.", s.bytes.Load()},
	} {
		kind := "gauge"
		if strings.HasSuffix(m.name, "_total") {
			kind = "counter"
		}
		fmt.Fprintf(w, "# HELP %s %s\n# TYPE %[1]s %[3]s\n%[1]s %[4]d\n", "resonate_relay_"+m.name, m.help, kind, m.value)
	}
}

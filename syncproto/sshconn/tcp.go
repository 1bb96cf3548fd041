package sshconn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"
)

const (
	// lookupTimeout limits the look-up of a name. A resolver waits five seconds for each name server that is down, and
	// there may be three.
	lookupTimeout = 20 * time.Second
	// nextIPAfter is the head start of one IP address of a name over the next (RFC 8305).
	nextIPAfter = 250 * time.Millisecond
)

// DialTCP connects to HOST:PORT with dialer, whose Timeout starts only when the name has been looked up. The addresses
// of a name are raced. The error does not repeat addr.
func DialTCP(ctx context.Context, dialer net.Dialer, addr string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	lookup, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	ips, err := dialer.Resolver.LookupIPAddr(lookup, host)
	if err != nil {
		return nil, err
	}
	conn, err := dialFirst(ctx, dialer, ips, port)
	if op, ok := errors.AsType[*net.OpError](err); ok {
		err = op.Err
	}
	return conn, err
}

// dialFirst returns the connection to the first of ips that accepts one, or else the first error.
func dialFirst(ctx context.Context, dialer net.Dialer, ips []net.IPAddr, port string) (won net.Conn, failed error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		conn net.Conn
		err  error
	}
	results := make(chan result)
	for running := 0; len(ips) > 0 || running > 0; {
		var next <-chan time.Time
		if len(ips) > 0 {
			addr := net.JoinHostPort(ips[0].String(), port)
			go func() {
				conn, err := dialer.DialContext(ctx, "tcp", addr)
				results <- result{conn, err}
			}()
			ips, running, next = ips[1:], running+1, time.After(nextIPAfter)
		}
		select {
		case <-next:
		case r := <-results:
			switch running--; {
			case r.err != nil:
				failed = cmp.Or(failed, r.err)
			case won != nil:
				r.conn.Close()
			default:
				won, ips = r.conn, nil
				cancel()
			}
		}
	}
	if won != nil {
		return won, nil
	}
	return nil, failed
}

// dialTCP connects to addr. It gives up when ctx is done or after limit, so that another address can be tried.
func dialTCP(ctx context.Context, addr string, limit time.Duration) (net.Conn, error) {
	conn, err := DialTCP(ctx, net.Dialer{KeepAlive: networkKeepaliveNone, Timeout: limit}, addr)
	if err != nil {
		return nil, fmt.Errorf("dial %s: %w", addr, err)
	}
	return conn, nil
}

package sshconn

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"syscall"
	"time"

	"resonate/pkg/sys/errkind"
	"resonate/pkg/sys/sockopt"
)

// portTries limits the attempts to find a port that is free on all of several addresses.
const portTries = 20

// listener listens on one address.
type listener struct {
	net.Listener
	place listenAddr
}

// listenAddr is a listen address, in the terms of package net.
type listenAddr struct{ network, host, port string }

// parseListenAddrs parses listen addresses (HOST:PORT). A non-empty port replaces port 0.
func parseListenAddrs(addrs []string, port string) ([]listenAddr, error) {
	var out []listenAddr
	for _, addr := range addrs {
		host, p, err := net.SplitHostPort(addr)
		if err == nil {
			_, err = strconv.ParseUint(p, 10, 16)
		}
		if err != nil {
			return nil, fmt.Errorf("listen on %q: %w: want HOST:PORT, such as 127.0.0.1:4321, [::1]:4321 or :4321 for all addresses", addr, err)
		}
		if p == "0" && port != "" {
			p = port
		}
		if at := (listenAddr{"tcp", host, p}); !slices.Contains(out, at) {
			out = append(out, at)
		}
	}
	// A wildcard covers its own family. An empty host, or [::] without any IPv4 address, covers both.
	v4 := slices.ContainsFunc(out, listenAddr.isV4)
	for i, at := range out {
		switch ip, err := netip.ParseAddr(at.host); {
		case err != nil:
		case ip.Is4():
			out[i].network = "tcp4"
		case v4 || !ip.IsUnspecified():
			out[i].network = "tcp6"
		}
	}
	return out, nil
}

func (p listenAddr) isV4() bool {
	ip, err := netip.ParseAddr(p.host)
	return err == nil && ip.Is4()
}

func (p listenAddr) bind() (*listener, error) {
	// Sessions send their own keep-alives, which cost less traffic than TCP's.
	lc := net.ListenConfig{KeepAlive: networkKeepaliveNone}
	addr := net.JoinHostPort(p.host, p.port)
	l, err := sockopt.Listen(lc, p.network, addr)
	if errkind.Is(err, syscall.EADDRINUSE) {
		err = portInUse(p.port)
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		err = op.Err // avoid repeating the address
	}
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", addr, err)
	}
	_, p.port, _ = net.SplitHostPort(l.Addr().String())
	return &listener{l, p}, nil
}

// portInUse is EADDRINUSE with a message that names the port.
type portInUse string

func (p portInUse) Error() string { return "port " + string(p) + " is in use" }
func (p portInUse) Unwrap() error { return syscall.EADDRINUSE }

// bindAll listens on all places or none. Those with port 0 get the same free port.
func bindAll(at []listenAddr) ([]*listener, error) {
	for try := 1; ; try++ {
		bound, err := bindOnce(at)
		if err == nil {
			return bound, nil
		}
		closeAll(bound)
		if chosen := len(bound) > 0 && at[0].port == "0"; !chosen || !errkind.Is(err, syscall.EADDRINUSE) || try == portTries {
			return nil, err
		}
	}
}

func bindOnce(at []listenAddr) (bound []*listener, err error) {
	for _, p := range at {
		if p.port == "0" && len(bound) > 0 {
			p.port = bound[0].place.port
		}
		l, err := p.bind()
		if err != nil {
			return bound, err
		}
		bound = append(bound, l)
	}
	return bound, nil
}

func closeAll(ls []*listener) error {
	var all error
	for _, l := range ls {
		all = errors.Join(all, l.Close())
	}
	return all
}

// ListenOn replaces the listen addresses; port 0 keeps the current port. Sessions and unchanged listeners are not
// affected. New listeners are opened before old ones are closed, if possible: a wildcard conflicts with the specific
// addresses, so those are closed first. On error the old addresses are restored, and the error says if that fails too.
// ListenOn may be called at any time.
func (e *Endpoint) ListenOn(addrs []string) error {
	e.moving.Lock()
	defer e.moving.Unlock()
	e.mu.Lock()
	old, closed, port := e.listeners, e.isClosed, ""
	e.mu.Unlock()
	if closed {
		return fmt.Errorf("listen on %v: %w", addrs, errEndpointClosed)
	}
	if len(old) > 0 {
		port = old[0].place.port
	}
	want, err := parseListenAddrs(addrs, port)
	if err != nil {
		return err
	}
	var kept, stale []*listener
	for _, l := range old {
		if i := slices.Index(want, l.place); i >= 0 {
			want = slices.Delete(want, i, i+1)
			kept = append(kept, l)
		} else {
			stale = append(stale, l)
		}
	}
	fresh, err := bindAll(want)
	if errkind.Is(err, syscall.EADDRINUSE) && len(stale) > 0 {
		closeAll(stale)
		if fresh, err = bindAll(want); err != nil {
			var failed error
			fresh, failed = rebind(stale)
			err, stale = errors.Join(err, failed), nil
		}
	} else if err != nil {
		return err
	}
	closeAll(stale)
	e.setListeners(append(kept, fresh...))
	return err
}

// rebind reopens as many of the closed listeners as it can.
func rebind(old []*listener) (again []*listener, err error) {
	for _, l := range old {
		if l, failed := l.place.bind(); failed != nil {
			err = errors.Join(err, fmt.Errorf("cannot listen on the previous address: %w", failed))
		} else {
			again = append(again, l)
		}
	}
	return again, err
}

var errEndpointClosed = errors.New("endpoint is closed")

// setListeners replaces the endpoint's listeners, and starts accepting on the new ones.
func (e *Endpoint) setListeners(now []*listener) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.isClosed {
		closeAll(now)
		return
	}
	for _, l := range now {
		if e.handle != nil && !slices.Contains(e.listeners, l) {
			e.loops.Go(func() { e.acceptOn(l) })
		}
	}
	e.listeners = now
}

// accepting starts the accept loops, which call handle for each connection until the endpoint is closed. It is called
// once.
func (e *Endpoint) accepting(handle func(net.Conn)) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.handle = handle
	for _, l := range e.listeners {
		e.loops.Go(func() { e.acceptOn(l) })
	}
}

// acceptOn accepts connections until the listener is closed.
func (e *Endpoint) acceptOn(l *listener) {
	for {
		conn, err := l.Accept()
		switch {
		case err == nil:
			e.handle(conn)
		case errors.Is(err, net.ErrClosed):
			return
		default: // temporary, such as too many open files
			if e.notices.due("listener", "accept", time.Now()) {
				e.log.Warn("cannot accept a connection", "err", err)
			}
			select {
			case <-time.After(acceptErrorPause):
			case <-e.closed:
			}
		}
	}
}

// Addr returns the first listen address, or nil.
func (e *Endpoint) Addr() net.Addr {
	if all := e.Addrs(); len(all) > 0 {
		return all[0]
	}
	return nil
}

// Addrs returns the listen addresses, with their actual ports.
func (e *Endpoint) Addrs() []net.Addr {
	e.mu.Lock()
	defer e.mu.Unlock()
	out := make([]net.Addr, len(e.listeners))
	for i, l := range e.listeners {
		out[i] = l.Addr()
	}
	return out
}

// Close stops listening. Mesh.Run does it too, when it ends.
func (e *Endpoint) Close() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.isClosed {
		return nil
	}
	e.isClosed = true
	close(e.closed)
	return closeAll(e.listeners)
}

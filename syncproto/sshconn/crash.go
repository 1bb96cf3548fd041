package sshconn

import (
	"context"
	"errors"
	"io"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"resonate/pkg/sys/errkind"
)

// crashProbe bounds the wait for a refusal from the port of a peer that may have crashed.
const crashProbe = 400 * time.Millisecond

// Crashed waits for the session to end, and reports whether the peer's process is known to be dead: its machine closed
// the connection without a disconnect message, and refuses a new one. listens are the addresses of the peer's own
// interfaces. If the session came from none of them, a tunnel or router is in between, which proves nothing, and the
// result is false.
//
// A session that needed a relay proves nothing either, even if it was punched: the relay closes connections for reasons
// of its own, and the firewall that made it necessary may refuse every new one. Nor does a forwarded
// session: the process that died may be the one that forwarded it.
func (s *Session) Crashed(ctx context.Context, listens []string) bool {
	if s.Route() != Direct {
		return false
	}
	from, _ := netip.ParseAddrPort(s.Addr())
	i := slices.IndexFunc(listens, func(addr string) bool {
		at, err := netip.ParseAddrPort(addr)
		return err == nil && at.Addr() == from.Addr().Unmap()
	})
	if i < 0 {
		return false
	}
	<-s.Done()
	if err := s.Err(); !errors.Is(err, errLinkLost) || !errors.Is(err, io.EOF) && !errkind.Is(err, syscall.ECONNRESET) {
		return false
	}
	time.Sleep(lossNoticeTime) // the kernel closes the sockets of a process one by one
	conn, err := dialTCP(ctx, listens[i], crashProbe)
	if err == nil {
		conn.Close()
	}
	return errkind.Is(err, syscall.ECONNREFUSED)
}

// Answers sends a keep-alive, and reports whether the peer answers it before the session ends.
func (s *Session) Answers() bool {
	_, err := s.control.roundTrip()
	return err == nil
}

//go:build !portable

package sshconn

import (
	"math"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// unackedLimit is for how long sent data may go without an acknowledgement before the connection counts as broken. By
// default, Linux retries for a quarter of an hour.
const unackedLimit = 10 * time.Second

// LimitUnacked makes a TCP connection fail when sent data is not acknowledged for ten seconds (RFC 5482). The kernel
// also applies the limit while the peer's receive window is zero.
func LimitUnacked(conn net.Conn) {
	onSocket(conn, func(fd int) {
		unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(unackedLimit.Milliseconds()))
	})
}

// minRTT returns the shortest round trip that the kernel has seen lately on a TCP connection, or 0 if unknown.
func minRTT(conn net.Conn) (rtt time.Duration) {
	onSocket(conn, func(fd int) {
		if info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO); err == nil && info.Min_rtt != math.MaxUint32 {
			rtt = time.Duration(info.Min_rtt) * time.Microsecond
		}
	})
	return rtt
}

// sendQueue returns the state of a TCP connection's send queue.
func sendQueue(conn net.Conn) (q queueState, known bool) {
	onSocket(conn, func(fd int) {
		// Linux reports the unsent bytes from 4.6 on, as it does Min_rtt, which is then never 0.
		if info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO); err == nil && info.Min_rtt != 0 {
			q, known = queueState{int64(info.Notsent_bytes), int64(info.Bytes_acked), int64(info.Rwnd_limited)}, true
		}
	})
	return q, known
}

// onSocket calls f with the descriptor of conn, if it is an open TCP connection.
func onSocket(conn net.Conn, f func(fd int)) {
	if tcp, ok := conn.(*net.TCPConn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			raw.Control(func(fd uintptr) { f(int(fd)) })
		}
	}
}

// uptime returns how long the machine has been up, with and without the time that it slept.
func uptime() (up, awake time.Duration) {
	return clock(unix.CLOCK_BOOTTIME), clock(unix.CLOCK_MONOTONIC)
}

func clock(id int32) time.Duration {
	var t unix.Timespec
	unix.ClockGettime(id, &t) // fails only for unknown clocks
	return time.Duration(t.Nano())
}

// widenPipe lets a pipe hold more than two packets, so that its processes need not take turns as often.
func widenPipe(f *os.File) {
	_, _ = unix.FcntlInt(f.Fd(), unix.F_SETPIPE_SZ, 512<<10) // the user may have reached a limit
}

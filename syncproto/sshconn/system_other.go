//go:build !linux || portable

package sshconn

import (
	"net"
	"time"
)

// LimitUnacked does nothing on systems without such a limit. Keep-alives detect a broken connection, though later.
func LimitUnacked(net.Conn) {}

var started = time.Now()

// uptime returns the age of the process by the wall clock, and by the monotonic clock, which stops during sleep.
// Setting the wall clock looks like sleep, which only causes a needless check of the connections.
func uptime() (up, awake time.Duration) {
	now := time.Now()
	return now.Round(0).Sub(started.Round(0)), now.Sub(started)
}

// minRTT returns 0: the value is only available on Linux.
func minRTT(net.Conn) time.Duration { return 0 }

// sendQueue knows nothing: the values are only available on Linux.
func sendQueue(net.Conn) (q queueState, known bool) { return q, false }

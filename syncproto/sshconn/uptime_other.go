//go:build unix && (!linux || portable)

package sshconn

import "time"

var started = time.Now()

// uptime returns the age of the process by the wall clock, and by the monotonic clock, which stops during sleep.
// Setting the wall clock looks like sleep, which only causes a needless check of the connections.
func uptime() (up, awake time.Duration) {
	now := time.Now()
	return now.Round(0).Sub(started.Round(0)), now.Sub(started)
}

package session

import "time"

// SilentTime is how long a node may owe an answer until it counts as absent. An election is over by then.
const SilentTime = 2500 * time.Millisecond

// A Silence measures how long a peer has owed an answer and sent nothing at all. TCP may take half a minute to notice a
// dead connection. Reset it to zero with each message from the peer.
type Silence struct {
	since  time.Time // zero: the peer has sent a message since it was last asked
	Shared bool      // the other peers were asked to probe it, too
}

// Asked notes that the peer was sent something that it answers at once.
func (s *Silence) Asked(now time.Time) {
	if s.since.IsZero() {
		s.since = now
	}
}

// Waiting reports whether the peer owes an answer.
func (s Silence) Waiting() bool { return !s.since.IsZero() }

// Left returns the time left until the peer counts as absent, if it stays silent.
func (s Silence) Left(now time.Time) time.Duration {
	if s.since.IsZero() {
		return SilentTime
	}
	return SilentTime - now.Sub(s.since)
}

// Absent reports whether the peer has been silent for so long that nothing waits for it any more.
func (s Silence) Absent(now time.Time) bool { return s.Left(now) <= 0 }

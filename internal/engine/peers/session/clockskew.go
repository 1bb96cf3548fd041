package session

import "time"

// This file measures the difference between a peer's clock and this machine's, from the times in hellos and roots.

const (
	// SkewStep is the smallest change of the difference between two clocks that is taken into account. A smaller one
	// may be only the delay of a message, and the times of a peer's versions must not shift between listing and
	// restoring them.
	SkewStep = 2 * time.Second
	// muchSkew is the smallest skew that is reported to the user.
	muchSkew = time.Minute
)

// A Skew tracks how far a peer's clock is from this machine's. The zero value reports no difference.
type Skew struct {
	theirs   time.Time // the peer's time in its last message
	heard    time.Time // when that message arrived, with a reading of the monotonic clock
	ahead    time.Duration
	reported time.Duration // the skew when changed last returned true
}

// Heard records the time in a peer's message, in microseconds since 1970. It ignores 0, which means no time.
func (s *Skew) Heard(micros int64, now time.Time) {
	if micros != 0 {
		s.theirs, s.heard = time.UnixMicro(micros), now
	}
}

// Ahead returns how far the peer's clock is ahead. It follows a jump of this machine's clock at once.
func (s *Skew) Ahead(now time.Time) time.Duration {
	if s.heard.IsZero() {
		return 0
	}
	if ahead := s.theirs.Add(now.Sub(s.heard)).Sub(now.Round(0)); ahead.Abs() < SkewStep {
		s.ahead = 0
	} else if (ahead - s.ahead).Abs() >= SkewStep {
		s.ahead = ahead
	}
	return s.ahead
}

// Much returns how far the peer's clock is ahead, if the difference is large enough to report, and otherwise 0.
func (s *Skew) Much(now time.Time) time.Duration {
	if ahead := s.Ahead(now); ahead.Abs() >= muchSkew {
		return ahead
	}
	return 0
}

// changed returns how far the peer's clock is ahead, or 0 if that is too little to report. It also returns whether that
// differs by at least muchSkew from the last reported value.
func (s *Skew) changed(now time.Time) (ahead time.Duration, changed bool) {
	if ahead = s.Much(now); (ahead - s.reported).Abs() < muchSkew {
		return ahead, false
	}
	s.reported = ahead
	return ahead, true
}

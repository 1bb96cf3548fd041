package session

import "time"

const (
	// SkewStep is the least change of a skew that counts. Less may be the delay of a message, and the times of a peer's
	// versions must not wander between a list and a restore.
	SkewStep = 2 * time.Second
	// muchSkew is the skew from which on it is reported.
	muchSkew = time.Minute
)

// A Skew follows how far a peer's clock is from this machine's. The zero value knows of no difference.
type Skew struct {
	theirs   time.Time // as last received
	heard    time.Time // when, with a reading of the monotonic clock
	ahead    time.Duration
	reported time.Duration // as last reported
}

// Heard notes the time that a peer's message has, in microseconds since 1970. 0 means that it has none.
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

// Much is Ahead if that is enough to be reported, and otherwise 0.
func (s *Skew) Much(now time.Time) time.Duration {
	if ahead := s.Ahead(now); ahead.Abs() >= muchSkew {
		return ahead
	}
	return 0
}

// changed is Much, and also reports whether that has changed significantly since it last reported a change.
func (s *Skew) changed(now time.Time) (ahead time.Duration, changed bool) {
	if ahead = s.Much(now); (ahead - s.reported).Abs() < muchSkew {
		return ahead, false
	}
	s.reported = ahead
	return ahead, true
}

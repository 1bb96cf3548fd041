package timers

import "time"

// A Backoff computes growing pauses between attempts. It reads no clock and draws no random numbers. The zero value is
// ready to use.
type Backoff struct{ last time.Duration }

// Next returns the pause before the next attempt: least at first, and then twice the last one, up to most.
func (b *Backoff) Next(least, most time.Duration) time.Duration { return b.NextBy(200, least, most) }

// NextBy is Next for pauses that grow to the given percentage of the last one.
func (b *Backoff) NextBy(percent int, least, most time.Duration) time.Duration {
	b.last = min(max(b.last*time.Duration(percent)/100, least), most)
	return b.last
}

// Last returns the last pause, or 0 if there was none since the start or Reset.
func (b *Backoff) Last() time.Duration { return b.last }

// Reset returns to the shortest pause.
func (b *Backoff) Reset() { b.last = 0 }

package backend

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// MaxSilence is how long a server may neither take nor send a byte, while a call waits for it.
const MaxSilence = time.Minute

// ErrSilent says that a server was silent for MaxSilence. It is also ErrAway.
var ErrSilent = Because(ErrAway, fmt.Sprintf("the server has not answered for %.0f seconds", MaxSilence.Seconds()))

// A Silence is a time-out that only runs while something waits for a server, and restarts at every sign of life. So a
// call may take any time, as long as it makes progress. It is safe for concurrent use.
type Silence struct {
	// Expired is called in a goroutine of its own.
	Expired func()

	mu      sync.Mutex
	waiting int
	timer   *time.Timer
}

// Wait notes that one more call waits for the server.
func (s *Silence) Wait() { s.add(1) }

// Done is the end of a Wait.
func (s *Silence) Done() { s.add(-1) }

// Heard notes a sign of life.
func (s *Silence) Heard() { s.add(0) }

func (s *Silence) add(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch s.waiting += n; {
	case s.waiting <= 0 && s.timer != nil:
		s.timer.Stop()
		s.timer = nil
	case s.waiting > 0 && s.timer == nil:
		s.timer = time.AfterFunc(MaxSilence, s.Expired)
	case s.waiting > 0 && n == 0:
		s.timer.Reset(MaxSilence)
	}
}

// Excuse returns a meter that does what m does, during which its caller does not wait for the server.
func (s *Silence) Excuse(m Meter) Meter {
	excused := func(pass func(context.Context, int) error) func(context.Context, int) error {
		return func(ctx context.Context, n int) error {
			s.Done()
			defer s.Wait()
			return charge(ctx, pass, n)
		}
	}
	return Meter{Send: excused(m.Send), Receive: excused(m.Receive), Request: m.Request}
}

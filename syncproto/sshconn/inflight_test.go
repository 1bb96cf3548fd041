package sshconn

import (
	"io"
	"testing"
	"time"
)

// fill sends as much as a flightMeter allows over a line with an unlimited buffer. It returns the share of the line
// that was used in the last ten of twenty seconds, and the longest wait in the buffer then.
func fill(rate int64, rtt time.Duration) (used float64, longest time.Duration) {
	const chunk, half = 16 << 10, 10 * time.Second
	var m flightMeter
	begin := time.Unix(1e9, 0)
	m.answered(rtt, begin)
	var free, asked, answer time.Time // when the buffer is empty; of the keep-alive that is under way
	due, sent := false, int64(0)
	for now := begin; now.Before(begin.Add(2 * half)); now = now.Add(time.Millisecond / 4) {
		if !answer.IsZero() && !now.Before(answer) {
			m.answered(now.Sub(asked), now)
			answer = time.Time{}
		}
		if free.Before(now) {
			free = now
		}
		for waiting, _ := m.backlog(now); waiting == 0; waiting, _ = m.backlog(now) {
			due, free = m.wrote(chunk), free.Add(chunk*time.Second/time.Duration(rate))
			if now.After(begin.Add(half)) {
				sent, longest = sent+chunk, max(longest, free.Sub(now))
			}
		}
		if due && answer.IsZero() {
			m.ask(now)
			due, asked, answer = false, now, free.Add(rtt)
		}
	}
	return float64(sent) / float64(rate) / half.Seconds(), longest
}

func TestFlightFillsTheLineAndLittleMore(t *testing.T) {
	t.Parallel()
	for _, rate := range []int64{2.5e6, 12.5e6, 125e6} {
		for _, rtt := range []time.Duration{time.Millisecond, 5 * time.Millisecond, 30 * time.Millisecond, 200 * time.Millisecond} {
			if used, longest := fill(rate, rtt); used < 0.95 || longest > 2*rtt+2*lateTime {
				t.Errorf("%d bytes a second, %v: the line was %.0f%% full, and a message waited for %v", rate, rtt, 100*used, longest)
			}
		}
	}
}

func TestRoundTripLeavesOutTheWaitBehindData(t *testing.T) {
	t.Parallel()
	var m flightMeter
	now := time.Unix(1e9, 0)
	for _, step := range []struct {
		after      time.Duration
		bytes      int
		took, want time.Duration
	}{
		{0, 0, 9 * time.Millisecond, 9 * time.Millisecond},
		{time.Second, 1 << 20, time.Second, 9 * time.Millisecond},
		{time.Second, 1 << 20, 5 * time.Millisecond, 5 * time.Millisecond},
		{time.Minute, 0, 80 * time.Millisecond, 80 * time.Millisecond}, // the route has changed
	} {
		now = now.Add(step.after)
		m.wrote(step.bytes)
		m.ask(now.Add(-step.took))
		if m.answered(step.took, now); m.roundTrip() != step.want {
			t.Errorf("after %+v: got %v", step, m.roundTrip())
		}
	}
}

// The proxy's buffers are beyond the kernel's queue, like those of an ssh process.
func TestBacklogEndsWhenThePeerHasTheBytes(t *testing.T) {
	a := listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll).run(t)
	line := newProxy(t, a.addr())
	b := listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll).run(t, line.addr())
	sa, sb := a.next(t), b.next(t)
	go io.Copy(io.Discard, sa.Control())
	unconfirmed := func() int64 {
		sb.flight.mu.Lock()
		defer sb.flight.mu.Unlock()
		return sb.flight.written - sb.flight.arrived
	}
	write := func() {
		if _, err := sb.Control().Write(make([]byte, confirmBytes)); err != nil {
			t.Fatal(err)
		}
	}
	write()
	eventually(t, "the confirmation", func() bool { return unconfirmed() == 0 })
	line.silent.Store(true)
	if write(); unconfirmed() != confirmBytes {
		t.Errorf("%d bytes are unconfirmed on a dead line, want %d", unconfirmed(), confirmBytes)
	}
}

package transfer

import (
	"testing"
	"time"
)

// TestWindowFollowsTheLine requests blocks over a line of a constant rate, as fast as the window allows.
func TestWindowFollowsTheLine(t *testing.T) {
	const block, blocks = 128 << 10, 2000
	for _, rtt := range []time.Duration{time.Millisecond, 40 * time.Millisecond, 300 * time.Millisecond} {
		for _, rate := range []float64{1e5, 1e6, 1e7, 1e8} {
			w := &window{rtt: func() time.Duration { return rtt }, size: firstWindow}
			each := time.Duration(block / rate * float64(time.Second))
			begun := time.Now()
			now, free := begun, begun
			var due []time.Time
			var waited time.Duration // by the last block
			for sent := 0; sent < blocks || len(due) > 0; due = due[1:] {
				for ; sent < blocks && w.admits(false); sent++ {
					w.request(block, now)
					free = now.Add(max(rtt, free.Sub(now)) + each)
					due, waited = append(due, free), free.Sub(now)
				}
				now = due[0]
				w.release(block, true, now)
			}
			if took, least := now.Sub(begun), blocks*each; took > least+least/50+5*rtt {
				t.Errorf("%v, %g bytes a second: took %v, want little more than %v", rtt, rate, took, least)
			}
			if most := 3*rtt + 2*windowSlack + 5*each; w.size < maxWindow && waited > most || w.size >= maxWindow && rate < 1e7 {
				t.Errorf("%v, %g bytes a second: a block waits %v in a window of %d, want at most %v", rtt, rate, waited, w.size, most)
			}
		}
	}
}

func TestBlocksThatEndTogetherDoNotOpenTheWindow(t *testing.T) {
	w := &window{rtt: func() time.Duration { return time.Millisecond }, size: minWindow}
	now := time.Now()
	w.request(minWindow, now)
	if w.release(minWindow, true, now.Add(time.Millisecond)); w.size > 2*minWindow {
		t.Errorf("got a window of %d, want at most %d", w.size, 2*minWindow)
	}
}

package pass

import (
	"context"
	"encoding/json"
	"io"
	"sync/atomic"
	"time"
)

// targets decides when both sides of a pass fix a target, and whether reaching it ends the pass.
//
// The first is fixed when both have published their changes. If one of those waits for long, as for a lock, the others
// become a target meanwhile. Applying a target can make new versions: a merge, or an edit that follows a rename. So a
// busy folder gets one more target for them.
type targets struct {
	own     target
	number  atomic.Int64  // of the current one; 0: none is fixed
	changed chan struct{} // has a token when that is to be sent

	stage   stage
	scanned time.Time // since when both sides have scanned
	arrived time.Time // since when the current one has arrived on both sides; zero: it has not
}

// A stage says what the current target is.
type stage int

const (
	noTarget stage = iota
	allButUnsent
	allChanges
	followingChanges
)

// followTime is how long after the arrival of a target the versions that follow from it may take to be published. It
// is below problemTime, so that they are also sent if there is a problem.
const followTime = 2 * time.Second

func newTargets() *targets { return &targets{changed: make(chan struct{}, 1)} }

func (t *targets) current() int { return int(t.number.Load()) }

func (t *targets) fix(s stage) {
	t.stage, t.arrived = s, time.Time{}
	t.number.Store(int64(s))
	select {
	case t.changed <- struct{}{}:
	default:
	}
}

// advance fixes the next target if that is due. It reports whether the last one has arrived on both sides, and later
// changes explain why the trees differ.
func (t *targets) advance(here, there report, now time.Time) bool {
	if t.scanned.IsZero() && here.Scanned && there.Scanned {
		t.scanned = now
	}
	if t.stage < allChanges {
		switch {
		case t.scanned.IsZero():
		case !here.Unsent && !there.Unsent:
			t.fix(allChanges)
		case t.stage == noTarget && now.Sub(t.scanned) >= stallTime:
			t.fix(allButUnsent)
		}
		return false
	}
	if here.Arrived != t.current() || there.Arrived != t.current() {
		t.arrived = time.Time{}
		return false
	}
	if t.arrived.IsZero() {
		t.arrived = now
	}
	if now.Sub(t.arrived) < followTime {
		return false
	}
	if t.stage == allChanges && (here.Busy || there.Busy) {
		t.fix(followingChanges)
		return false
	}
	return t.stage == followingChanges && here.Problem == "" && there.Problem == ""
}

// send asks the peer to fix each target, until ctx ends or the stream fails.
func (t *targets) send(ctx context.Context, stream io.Writer) {
	for sent := 0; ; {
		if number := t.current(); number != sent {
			if sent = number; json.NewEncoder(stream).Encode(request{Target: number}) != nil {
				return
			}
		}
		select {
		case <-t.changed:
		case <-ctx.Done():
			return
		}
	}
}

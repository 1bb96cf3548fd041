package barriers

import (
	"slices"
	"time"

	"resonate/internal/engine/peers/session"
)

// This file uses barriers to find out early that a peer which something waits for is absent. barriers.go describes the
// whole.

const (
	ProbeAfter = 200 * time.Millisecond // how long a wait may take until the nodes that it depends on are probed
	ProbeAgain = 500 * time.Millisecond // between the probes of one wait
)

// A Prober finds out during a wait whether peers are absent. The zero value has not begun.
type Prober struct{ since, probed time.Time }

// Probe sends a barrier, as a test for a sign of life, to each peer that does not owe an answer already. It does so
// only if the caller's wait has lasted ProbeAfter and the last probe is ProbeAgain old, and reports whether that was
// the case.
func (w *Prober) Probe(bs *Set, now time.Time) bool {
	if w.since.IsZero() {
		w.since = now
	}
	if now.Sub(w.since) < ProbeAfter || now.Sub(w.probed) < ProbeAgain {
		return false
	}
	w.probed = now
	bs.Probe(slices.DeleteFunc(bs.except(), func(p *session.Peer) bool { return p.Silence.Waiting() })...)
	return true
}

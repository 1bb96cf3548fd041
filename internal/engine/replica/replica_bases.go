package replica

import (
	"time"

	"resonate/internal/engine/merge/basestore"
	"resonate/internal/engine/state/pathview"
)

// A basesHost implements mergebase.Host.
type basesHost struct{ r *Replica }

func (h basesHost) HasMembers() bool     { return len(h.r.members) > 0 }
func (h basesHost) HasPeers() bool       { return len(h.r.peers) > 0 }
func (h basesHost) Paths() pathview.View { return &h.r.paths }

// Serving reports whether a peer is working through announcements, and may be fetching, or is about to ask for them. A
// stuck peer does not count.
func (h basesHost) Serving(now time.Time) bool {
	for _, p := range h.r.peers {
		acknowledges, isNew := now.Sub(p.LastAck()) < 4*basestore.Delay, now.Sub(p.Since) < 4*basestore.Delay
		if !p.Idle() && (acknowledges || isNew) || isNew && !p.WasEqual {
			return true
		}
	}
	return false
}

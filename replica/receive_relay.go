package replica

import (
	"fmt"
	"slices"
	"time"
)

// With sites, a node prefers to fetch from a peer that it exchanges changes with directly. See package session.

const (
	// A node fetches from an indirect peer when nearer peers have brought nothing for fetchAfter, plus the time that
	// the file takes at slowLine bytes a second. However much else arrives, no file waits longer than maxRelayWait,
	// unless it takes that long itself.
	fetchAfter   = time.Second
	slowLine     = 128 << 10
	maxRelayWait = 30 * time.Minute
	// A node checks this often whether a nearer peer has a content, plus half a millisecond for each incoming file.
	relayPoll = 50 * time.Millisecond
)

// relayWait is the state of an incoming version that waits for a nearer peer.
type relayWait struct {
	viaRelay bool // its content is to come from a nearer peer than those that have announced it
	hurried  bool // a caller waits for it, so any peer will do
}

// errAwaitsRelay reports that a content is to come from a nearer peer than those that have announced it.
var errAwaitsRelay = fmt.Errorf("waiting for a closer peer to get it first: %w", waitError{})

// awaitsRelay reports whether the fetch of in waits for a nearer peer, because only indirect peers have announced it.
func (r *Replica) awaitsRelay(in *incoming, from []*peer, now time.Time) bool {
	if slices.ContainsFunc(from, func(p *peer) bool { return !p.Indirect }) {
		return false
	}
	if in.hurried || in.onFetch != nil || in.tries > 0 || len(in.from) == 0 || r.at(in.path).is(unpublished) {
		return false
	}
	last := in.came
	if r.lastDirect.After(last) {
		last = r.lastDirect
	}
	wait := fetchAfter + time.Duration(in.theirs.Size/slowLine)*time.Second
	if now.Sub(last) >= wait || now.Sub(in.came) >= max(wait, maxRelayWait) {
		return false
	}
	in.viaRelay = true
	in.after = now.Add(relayPoll + time.Duration(r.paths.count(inbound))*time.Millisecond/2)
	return true
}

// noteDirectArrival notes the time if a direct peer has announced in.
func (r *Replica) noteDirectArrival(in *incoming) {
	if r.o.Site != "" && slices.ContainsFunc(in.from, func(p *peer) bool { return !p.Indirect }) {
		r.lastDirect = time.Now()
	}
}

// hurry lets the incoming versions at the covered paths be fetched from any peer, because a caller waits for them.
func (r *Replica) hurry(covers func(string) bool) {
	if r.o.Site == "" {
		return
	}
	for path, queue := range r.paths.queues() {
		if !covers(path) {
			continue
		}
		for _, in := range queue {
			if in.hurry() {
				r.resume(path)
				r.loop.WakeIn(0)
			}
		}
	}
}

// hurry ends the wait for a nearer peer, and reports whether there was one.
func (in *incoming) hurry() bool {
	waits := in.viaRelay && !in.hurried
	if in.hurried = true; waits {
		in.after = time.Time{}
	}
	return waits
}

// nearFirst returns the direct peers in from, or all of from if there are none.
func nearFirst(from []*peer) []*peer {
	near := slices.DeleteFunc(slices.Clone(from), func(p *peer) bool { return p.Indirect })
	if len(near) == 0 {
		return from
	}
	return near
}

// indirectLast orders direct peers before indirect ones.
func indirectLast(p, q *peer) int {
	switch {
	case p.Indirect == q.Indirect:
		return 0
	case p.Indirect:
		return 1
	}
	return -1
}

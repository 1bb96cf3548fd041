package session

import (
	"cmp"
	"math/bits"
	"slices"
	"time"

	"resonate/control"
	"resonate/merkle"
	"resonate/syncproto"
)

// With sites, a change crosses the line between two sites only once. All sessions stay open, for locks, for members,
// and for requests. But changes go from site to site through one node of each, its speaker. A node announces a change
// late to the other nodes of a remote site, or not at all: their roots mostly show by then that their speaker has
// brought it.
//
// Urgent changes are announced at once, and fetched from any peer that has them. A change is urgent if a lock holder
// waits for it, or if a majority must have it. So the choice of speakers affects only the traffic on the line. Two
// speakers in one site cost a second crossing, and none costs a delay.

// The timing of sites.
const (
	speakAfter = 2 * time.Second // after the start: by then the node has met its site
	betterFor  = 5 * time.Second // how long a node must be better connected than the speaker

	// A node announces to an indirect peer after tellAfter, and a millisecond later for each path.
	tellAfter = 3 * time.Second
	// A node asks an indirect peer for the difference when nothing has changed for askAfter.
	askAfter = 10 * time.Second

	nearSite = 8 // milliseconds: no site is nearer than another below this
)

// siting is the loop's state of sites. It is unused if this node has no site.
type siteState struct {
	rank           syncproto.Site // as last told
	candidateSince time.Time      // since when this node would be the one to speak
	elected        time.Time      // when tendSites last chose the speaker
}

// sited is what is known of a peer between sites.
type route struct {
	Site      string
	Rank      syncproto.Site
	minRTT    time.Duration // the shortest round trip; 0: not known
	Indirect  bool          // changes go to it, and come from it, through other nodes
	flushing  bool          // though indirect, it gets announcements now
	heldSince time.Time     // since when announcements are held back; zero: none are
}

// outranks tells whether node a is a better speaker for a site than b.
func outranks(a merkle.NodeID, s syncproto.Site, b merkle.NodeID, t syncproto.Site) bool {
	return cmp.Or(better(s, t), slices.Compare(a[:], b[:])) > 0
}

// better compares two nodes of a site by how well they are connected with the others.
func better(s, t syncproto.Site) int {
	return cmp.Or(cmp.Compare(s.Sites, t.Sites), cmp.Compare(s.Nodes, t.Nodes), cmp.Compare(t.Away, s.Away))
}

// TendSites decides whether this node speaks for its site, and with which peers it exchanges changes directly.
func (r *Manager) TendSites(now time.Time) {
	if r.o.Site == "" {
		return
	}
	if now.Sub(r.sites.elected) >= time.Second || r.sites.elected.IsZero() {
		r.sites.elected = now
		s := r.rankNow()
		if s.Speaks = r.speaks(s, now); s != r.sites.rank {
			r.sites.rank = s
			for _, p := range r.peers {
				r.sendRank(p)
			}
		}
	}
	for _, p := range r.peers {
		r.route(p)
	}
}

// Rank returns this node's rank in its site. settled is false while the node is about to become the speaker.
func (r *Manager) Rank() (rank syncproto.Site, settled bool) {
	return r.sites.rank, r.sites.candidateSince.IsZero()
}

// reelect makes tendSites decide again in this turn.
func (r *Manager) reelect() { r.sites.elected = time.Time{} }

// sendRank sends this node's standing to a peer that has a site.
func (r *Manager) sendRank(p *Peer) {
	if r.o.Site != "" && p.Site != "" {
		s := r.sites.rank
		r.Send(p, &s)
	}
}

// handleSite takes in how a peer stands.
func (r *Manager) handleSite(p *Peer, s *syncproto.Site) {
	p.Rank = *s
	r.reelect()
}

// rankNow finds out how well this node is connected with other sites.
func (r *Manager) rankNow() syncproto.Site {
	nearest := make(map[string]time.Duration)
	s := syncproto.Site{Relays: !r.o.SendOnly && !r.o.ReceiveOnly && !r.o.Lazy && r.host.Paused() == nil}
	for _, p := range r.peers {
		if p.Site == "" || p.Site == r.o.Site {
			continue
		}
		s.Nodes++
		if rtt := p.Link.RTT(); rtt > 0 && (p.minRTT == 0 || rtt < p.minRTT) { // one sample says little on a busy machine
			p.minRTT = rtt
		}
		if least, known := nearest[p.Site]; !known || p.minRTT < least {
			nearest[p.Site] = p.minRTT
		}
	}
	if s.Sites = uint32(len(nearest)); s.Sites == 0 {
		return s
	}
	var sum time.Duration
	for _, rtt := range nearest {
		sum += rtt
	}
	away := func(rtt time.Duration) uint32 { return uint32(bits.Len64(uint64(rtt.Milliseconds() / nearSite))) }
	mean := sum / time.Duration(len(nearest))
	s.Away = r.sites.rank.Away
	if s.Away < away(mean*4/5) || s.Away > away(mean*5/4) { // a round trip is never quite as long as the last
		s.Away = away(mean)
	}
	return s
}

// speaks tells whether this node, with the standing s, speaks for its site. A speaker goes on until a better node
// speaks.
func (r *Manager) speaks(s syncproto.Site, now time.Time) bool {
	var outranked bool         // another node of the site is a better speaker
	var spoken, overruled bool // another node speaks; and it is a better speaker
	best := s.Relays           // this node is better connected than every speaker
	for _, p := range r.peers {
		if p.Site != r.o.Site || !p.Rank.Relays {
			continue
		}
		ahead := !s.Relays || outranks(p.ID, p.Rank, r.self, s)
		outranked = outranked || ahead
		if p.Rank.Speaks {
			spoken, overruled = true, overruled || ahead
			best = best && better(s, p.Rank) > 0
		}
	}
	switch {
	case r.sites.rank.Speaks:
		return !overruled
	case !spoken && !outranked:
		return r.speaksAfter(0, now)
	case !spoken: // another is about to
		return r.speaksAfter(speakAfter, now)
	case best && !outranked:
		return r.speaksAfter(betterFor, now)
	}
	r.sites.candidateSince = time.Time{}
	return false
}

// speaksAfter tells whether this node has been the one to speak for so long.
func (r *Manager) speaksAfter(long time.Duration, now time.Time) bool {
	if r.sites.candidateSince.IsZero() {
		r.sites.candidateSince = now
	}
	wait := max(long-now.Sub(r.sites.candidateSince), speakAfter-now.Sub(r.started))
	if wait > 0 {
		r.loop.WakeIn(max(wait, time.Second))
		return false
	}
	r.sites.candidateSince = time.Time{}
	return true
}

// route decides whether this node exchanges changes with a peer directly.
func (r *Manager) route(p *Peer) {
	elsewhere := r.o.Site != "" && p.Site != "" && p.Site != r.o.Site
	indirect := elsewhere && !(r.sites.rank.Speaks && p.Rank.Speaks)
	if indirect == p.Indirect {
		return
	}
	p.Indirect = indirect
	r.log.Debug("the route for changes to a site has changed", "peer", p.ID.Short(), "site", p.Site, "through others", indirect)
	if indirect {
		return
	}
	p.flushing, p.heldSince = false, time.Time{}
	p.sentRoot = rootKey{} // send the root again, with what each member has seen
	if !p.Compared {
		r.StartDiff(p)
	}
	r.work.RetryIncoming()
}

// heldBack tells whether the announcements for a peer wait, because other nodes should bring it the changes.
func (r *Manager) heldBack(p *Peer, now time.Time) bool {
	if !p.Indirect || len(p.out) == 0 {
		return false
	}
	if p.heldSince.IsZero() {
		p.heldSince = now
	}
	wait := tellAfter + r.Patience + time.Duration(len(p.out))*time.Millisecond - now.Sub(p.heldSince)
	if p.flushing = p.flushing || p.queuedPassed > 0 || p.inBatch || wait <= 0; !p.flushing {
		r.loop.WakeIn(wait)
	}
	return !p.flushing
}

// FlushHeld sends a peer the announcements that were held back.
func (r *Manager) FlushHeld(p *Peer) {
	if p.Indirect && !p.flushing && len(p.out) > 0 {
		p.flushing = true
		r.loop.WakeIn(0)
	}
}

// dropHeld drops the held announcements for a peer that has all that this node has.
func (p *Peer) dropHeld() {
	if !p.Indirect || p.flushing || p.inBatch || len(p.out) == 0 {
		return
	}
	p.out, p.heldSince, p.DrainedAt = nil, time.Time{}, time.Now()
	clear(p.queued)
	clear(p.withFiles)
}

// Owes tells whether announcements must still reach a peer before it is sent a root.
func (p *Peer) Owes() bool {
	return len(p.out) > 0 && (!p.Indirect || p.flushing) || len(p.unacked) > 0
}

// answerIn returns how much longer a peer with a different tree may take to catch up. After that this node asks it for
// the difference.
func (r *Manager) answerIn(p *Peer, now time.Time) time.Duration {
	if !p.Indirect {
		return r.AnswerWait - now.Sub(p.sentRootAt)
	}
	return askAfter + r.Patience - min(now.Sub(p.sentRootAt), now.Sub(r.LastChange))
}

// leavesToOthers tells whether this node still leaves it to other nodes to bring what differs in a peer's tree.
func (r *Manager) leavesToOthers(p *Peer) bool {
	if !p.Indirect || p.Root == r.tree.Root().State {
		return false
	}
	if p.sentRootAt.IsZero() {
		p.sentRootAt = time.Now()
	}
	return true
}

// Sites returns the sites that this node knows of, its own first.
func (r *Manager) Sites() []control.Site {
	if r.o.Site == "" {
		return nil
	}
	list := []control.Site{{Name: r.o.Site}}
	add := func(name string, id merkle.NodeID, speaks bool) {
		at := slices.IndexFunc(list, func(s control.Site) bool { return s.Name == name })
		if at < 0 {
			at, list = len(list), append(list, control.Site{Name: name})
		}
		if list[at].Nodes++; speaks {
			list[at].By = append(list[at].By, id.String())
		}
	}
	add(r.o.Site, r.self, r.sites.rank.Speaks)
	for _, id := range sortedNodes(r.peers) {
		if p := r.peers[id]; p.Site != "" {
			add(p.Site, id, p.Rank.Speaks)
		}
	}
	slices.SortFunc(list[1:], func(a, b control.Site) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

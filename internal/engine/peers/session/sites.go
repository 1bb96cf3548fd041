package session

import (
	"cmp"
	"math/bits"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file makes a change cross the line between two sites only once.
//
// All sessions stay open, for locks, for members, and for requests. But changes go from site to site through one node
// of each, its gateway. Two nodes of different sites are indirect peers unless both are gateways. Announcements to an
// indirect peer are held back (forward.go), and usually dropped, because its root soon shows that its gateway has
// delivered the change.
//
// Each node sends its peers its rank, which says how well it is connected with other sites, and decides by itself
// whether it is the gateway (shouldBeGateway).
//
// Urgent changes are announced at once, and fetched from any peer that has them. A change is urgent if a lock holder
// waits for it, or if a majority must have it. So the choice of gateways affects only the traffic on the line. Two
// gateways in one site cost a second crossing, and a site without one gets its changes late.

// The timing of sites.
const (
	electionDelay = 2 * time.Second // the wait after the start, or for a better candidate
	takeoverDelay = 5 * time.Second // how long a node must be better connected than the gateway to replace it

	// announceAfter is how long announcements are delayed for a peer in another site that should get them through the
	// gateways. Each queued path adds a millisecond.
	announceAfter = 3 * time.Second
	// askAfter is how long nothing must have changed before a node compares its tree with that of a peer in another
	// site, whose changes should have come through the gateways.
	askAfter = 10 * time.Second

	nearSite = 8 // the unit of distance in milliseconds; all shorter round trips count as equal
)

// siteState says whether this node is the gateway of its site, through which changes travel to other sites, or is about
// to become it. It is unused if this node has no site.
type siteState struct {
	rank           syncproto.Site // this node's rank, as last sent to the peers
	candidateSince time.Time      // when this node became a candidate for gateway; zero: it is none
	elected        time.Time      // when ElectGateway last computed the rank
}

// A route says how changes travel between this node and a peer.
type route struct {
	Site      string
	Rank      syncproto.Site
	Indirect  bool      // changes go to it, and come from it, through other nodes
	flushing  bool      // announcements are sent now, although they could be held back
	heldSince time.Time // since when announcements are held back; zero: none are
}

// outranks reports whether node a with rank s is better suited than node b with rank t to carry its site's changes to
// other sites. The larger ID breaks a tie.
func outranks(a merkle.NodeID, s syncproto.Site, b merkle.NodeID, t syncproto.Site) bool {
	return cmp.Or(compareRanks(s, t), compareIDs(a, b)) > 0
}

// compareRanks returns a positive number if s is better connected with other sites than t, a negative one if it is
// worse, and otherwise 0.
func compareRanks(s, t syncproto.Site) int {
	return cmp.Or(cmp.Compare(s.Sites, t.Sites), cmp.Compare(s.Nodes, t.Nodes), cmp.Compare(t.Away, s.Away))
}

// ElectGateway decides whether this node is the gateway of its site, the node through which changes travel to and from
// other sites, and with which peers it exchanges changes directly.
func (s *Manager) ElectGateway(now time.Time) {
	if s.o.Site == "" {
		return
	}
	if now.Sub(s.sites.elected) >= time.Second || s.sites.elected.IsZero() {
		s.sites.elected = now
		own := s.rankNow()
		if own.IsGateway = s.shouldBeGateway(own, now); own != s.sites.rank {
			s.sites.rank = own
			for _, p := range s.peers {
				s.sendRank(p)
			}
		}
	}
	for _, p := range s.peers {
		s.route(p)
	}
}

// reelect makes ElectGateway decide again in this turn whether this node carries its site's changes to other sites.
func (s *Manager) reelect() { s.sites.elected = time.Time{} }

// sendRank tells a peer that has a site how well this node is connected with other sites, and whether it is its site's
// gateway to them.
func (s *Manager) sendRank(p *Peer) {
	if s.o.Site != "" && p.Site != "" {
		own := s.sites.rank
		s.Send(p, &own)
	}
}

// rankNow finds out how well this node is connected with other sites.
func (s *Manager) rankNow() syncproto.Site {
	nearest := make(map[string]time.Duration)
	own := syncproto.Site{Relays: !s.o.SendOnly && !s.o.ReceiveOnly && !s.o.Lazy && s.host.Paused() == nil}
	for _, p := range s.peers {
		if p.Site == "" || p.Site == s.o.Site {
			continue
		}
		own.Nodes++
		rtt := p.leastRTT()
		if least, known := nearest[p.Site]; !known || rtt < least {
			nearest[p.Site] = rtt
		}
	}
	if own.Sites = uint32(len(nearest)); own.Sites == 0 {
		return own
	}
	var sum time.Duration
	for _, rtt := range nearest {
		sum += rtt
	}
	away := func(rtt time.Duration) uint32 { return uint32(bits.Len64(uint64(rtt.Milliseconds() / nearSite))) }
	mean := sum / time.Duration(len(nearest))
	own.Away = s.sites.rank.Away
	if own.Away < away(mean*4/5) || own.Away > away(mean*5/4) { // ignore the jitter of round trips
		own.Away = away(mean)
	}
	return own
}

// shouldBeGateway reports whether this node is to be the gateway of its site, through which changes travel to other
// sites. own says how well it is connected with them. A gateway keeps its role until a better suited node has become a
// gateway too.
func (s *Manager) shouldBeGateway(own syncproto.Site, now time.Time) bool {
	var outranked bool             // another node of the site outranks this one
	var hasGateway, overruled bool // another node is a gateway; such a node outranks this one
	best := own.Relays             // this node is better connected than every gateway
	for _, p := range s.peers {
		if p.Site != s.o.Site || !p.Rank.Relays {
			continue
		}
		ahead := !own.Relays || outranks(p.ID, p.Rank, s.self, own)
		outranked = outranked || ahead
		if p.Rank.IsGateway {
			hasGateway, overruled = true, overruled || ahead
			best = best && compareRanks(own, p.Rank) > 0
		}
	}
	switch {
	case s.sites.rank.IsGateway:
		return !overruled
	case !hasGateway && !outranked:
		return s.isCandidateFor(0, now)
	case !hasGateway: // a better node is about to become the gateway
		return s.isCandidateFor(electionDelay, now)
	case best && !outranked:
		return s.isCandidateFor(takeoverDelay, now)
	}
	s.sites.candidateSince = time.Time{}
	return false
}

// isCandidateFor reports whether this node has been a candidate for gateway for d, and has run for electionDelay. The
// first call starts the timer.
func (s *Manager) isCandidateFor(d time.Duration, now time.Time) bool {
	if s.sites.candidateSince.IsZero() {
		s.sites.candidateSince = now
	}
	wait := max(d-now.Sub(s.sites.candidateSince), electionDelay-now.Sub(s.started))
	if wait > 0 {
		s.loop.WakeIn(max(wait, time.Second))
		return false
	}
	s.sites.candidateSince = time.Time{}
	return true
}

// route decides whether this node exchanges changes with a peer directly.
func (s *Manager) route(p *Peer) {
	elsewhere := s.o.Site != "" && p.Site != "" && p.Site != s.o.Site
	indirect := elsewhere && !(s.sites.rank.IsGateway && p.Rank.IsGateway)
	if indirect == p.Indirect {
		return
	}
	p.Indirect = indirect
	s.updateAudience()
	s.log.Debug("the route for changes to a site has changed", "peer", p.ID.Short(), "site", p.Site, "through others", indirect)
	if indirect {
		return
	}
	p.flushing, p.heldSince = false, time.Time{}
	p.sentRoot = rootKey{} // send the root again, with what each member has seen
	if !p.Compared {
		s.StartDiff(p)
	}
	s.work.RetryIncoming(p)
}

// answerIn returns how much longer a peer with a different tree may take to catch up. After that this node asks it for
// the difference.
func (s *Manager) answerIn(p *Peer, now time.Time) time.Duration {
	if !p.Indirect {
		return answerDelay - now.Sub(p.sentRootAt)
	}
	return askAfter - min(now.Sub(p.sentRootAt), now.Sub(s.LastChange))
}

// Sites returns the sites that this node knows of, its own first.
func (s *Manager) Sites() []control.Site {
	if s.o.Site == "" {
		return nil
	}
	list := []control.Site{{Name: s.o.Site}}
	add := func(name string, id merkle.NodeID, isGateway bool) {
		at := slices.IndexFunc(list, func(site control.Site) bool { return site.Name == name })
		if at < 0 {
			at, list = len(list), append(list, control.Site{Name: name})
		}
		if list[at].Nodes++; isGateway {
			list[at].By = append(list[at].By, id.String())
		}
	}
	add(s.o.Site, s.self, s.sites.rank.IsGateway)
	for _, id := range merkle.SortedNodes(s.peers) {
		if p := s.peers[id]; p.Site != "" {
			add(p.Site, id, p.Rank.IsGateway)
		}
	}
	slices.SortFunc(list[1:], func(a, b control.Site) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

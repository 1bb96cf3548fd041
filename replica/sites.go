package replica

import (
	"cmp"
	"fmt"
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
	// A node fetches from an indirect peer when nearer peers have brought nothing for fetchAfter, plus the time that
	// the file takes at slowLine bytes a second. However much else arrives, no file waits longer than fetchMost, unless
	// it takes that long itself.
	fetchAfter = time.Second
	slowLine   = 128 << 10
	fetchMost  = 30 * time.Minute
	// A node asks an indirect peer for the difference when nothing has changed for askAfter.
	askAfter = 10 * time.Second
	// A node checks this often whether a nearer peer has a content, plus half a millisecond for each incoming file.
	detourLook = 50 * time.Millisecond

	nearSite = 8 // milliseconds: no site is nearer than another below this
)

// siting is the loop's state of sites. It is unused if this node has no site.
type siting struct {
	standing syncproto.Site // as last told
	should   time.Time      // since when this node would be the one to speak
	looked   time.Time      // when tendSites last chose the speaker
	brought  time.Time      // when a near peer last brought something
	patience time.Duration  // for tests: extra time to wait for other nodes to bring a change
}

// sited is what is known of a peer between sites.
type sited struct {
	site     string
	standing syncproto.Site
	least    time.Duration // the shortest round trip; 0: not known
	indirect bool          // changes go to it, and come from it, through other nodes
	urged    bool          // though indirect, it gets announcements now
	held     time.Time     // since when announcements are held back; zero: none are
}

// outranks tells whether node a is a better speaker for a site than b.
func outranks(a merkle.NodeID, s syncproto.Site, b merkle.NodeID, t syncproto.Site) bool {
	return cmp.Or(better(s, t), slices.Compare(a[:], b[:])) > 0
}

// better compares two nodes of a site by how well they are connected with the others.
func better(s, t syncproto.Site) int {
	return cmp.Or(cmp.Compare(s.Sites, t.Sites), cmp.Compare(s.Nodes, t.Nodes), cmp.Compare(t.Away, s.Away))
}

// tendSites decides whether this node speaks for its site, and with which peers it exchanges changes directly.
func (r *Replica) tendSites(now time.Time) {
	if r.o.Site == "" {
		return
	}
	if now.Sub(r.siting.looked) >= time.Second || r.siting.looked.IsZero() {
		r.siting.looked = now
		s := r.standingNow()
		if s.Speaks = r.speaks(s, now); s != r.siting.standing {
			r.siting.standing = s
			for _, p := range r.peers {
				r.tellSite(p)
			}
		}
	}
	for _, p := range r.peers {
		r.placePeer(p)
	}
}

// lookAtSites makes tendSites decide again in this turn.
func (r *Replica) lookAtSites() { r.siting.looked = time.Time{} }

// tellSite sends this node's standing to a peer that has a site.
func (r *Replica) tellSite(p *peer) {
	if r.o.Site != "" && p.site != "" {
		s := r.siting.standing
		r.send(p, &s)
	}
}

// handleSite takes in how a peer stands.
func (r *Replica) handleSite(p *peer, s *syncproto.Site) {
	p.standing = *s
	r.lookAtSites()
}

// standingNow finds out how well this node is connected with other sites.
func (r *Replica) standingNow() syncproto.Site {
	nearest := make(map[string]time.Duration)
	s := syncproto.Site{Relays: r.o.Mode == Both && !r.o.Lazy && r.paused == nil}
	for _, p := range r.peers {
		if p.site == "" || p.site == r.o.Site {
			continue
		}
		s.Nodes++
		if rtt := p.link.RTT(); rtt > 0 && (p.least == 0 || rtt < p.least) { // one sample says little on a busy machine
			p.least = rtt
		}
		if least, known := nearest[p.site]; !known || p.least < least {
			nearest[p.site] = p.least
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
	s.Away = r.siting.standing.Away
	if s.Away < away(mean*4/5) || s.Away > away(mean*5/4) { // a round trip is never quite as long as the last
		s.Away = away(mean)
	}
	return s
}

// speaks tells whether this node, with the standing s, speaks for its site. A speaker goes on until a better node
// speaks.
func (r *Replica) speaks(s syncproto.Site, now time.Time) bool {
	var outranked bool         // another node of the site is a better speaker
	var spoken, overruled bool // another node speaks; and it is a better speaker
	best := s.Relays           // this node is better connected than every speaker
	for _, p := range r.peers {
		if p.site != r.o.Site || !p.standing.Relays {
			continue
		}
		ahead := !s.Relays || outranks(p.id, p.standing, r.self, s)
		outranked = outranked || ahead
		if p.standing.Speaks {
			spoken, overruled = true, overruled || ahead
			best = best && better(s, p.standing) > 0
		}
	}
	switch {
	case r.siting.standing.Speaks:
		return !overruled
	case !spoken && !outranked:
		return r.speaksAfter(0, now)
	case !spoken: // another is about to
		return r.speaksAfter(speakAfter, now)
	case best && !outranked:
		return r.speaksAfter(betterFor, now)
	}
	r.siting.should = time.Time{}
	return false
}

// speaksAfter tells whether this node has been the one to speak for so long.
func (r *Replica) speaksAfter(long time.Duration, now time.Time) bool {
	if r.siting.should.IsZero() {
		r.siting.should = now
	}
	wait := max(long-now.Sub(r.siting.should), speakAfter-now.Sub(r.started))
	if wait > 0 {
		r.loop.WakeIn(max(wait, time.Second))
		return false
	}
	r.siting.should = time.Time{}
	return true
}

// placePeer decides whether this node exchanges changes with a peer directly.
func (r *Replica) placePeer(p *peer) {
	elsewhere := r.o.Site != "" && p.site != "" && p.site != r.o.Site
	indirect := elsewhere && !(r.siting.standing.Speaks && p.standing.Speaks)
	if indirect == p.indirect {
		return
	}
	p.indirect = indirect
	r.log.Debug("the route for changes to a site has changed", "peer", p.id.Short(), "site", p.site, "through others", indirect)
	if indirect {
		return
	}
	p.urged, p.held = false, time.Time{}
	p.told = rootKey{} // send the root again, with what each member has seen
	if !p.compared {
		r.startDiff(p)
	}
	r.retryAll()
}

// heldBack tells whether the announcements for a peer wait, because other nodes should bring it the changes.
func (r *Replica) heldBack(p *peer, now time.Time) bool {
	if !p.indirect || len(p.out) == 0 {
		return false
	}
	if p.held.IsZero() {
		p.held = now
	}
	wait := tellAfter + r.siting.patience + time.Duration(len(p.out))*time.Millisecond - now.Sub(p.held)
	if p.urged = p.urged || p.asks > 0 || p.batch || wait <= 0; !p.urged {
		r.loop.WakeIn(wait)
	}
	return !p.urged
}

// urge sends a peer the announcements that were held back.
func (r *Replica) urge(p *peer) {
	if p.indirect && !p.urged && len(p.out) > 0 {
		p.urged = true
		r.loop.WakeIn(0)
	}
}

// dropHeld drops the held announcements for a peer that has all that this node has.
func (p *peer) dropHeld() {
	if !p.indirect || p.urged || p.batch || len(p.out) == 0 {
		return
	}
	p.out, p.held, p.clear = nil, time.Time{}, time.Now()
	clear(p.queued)
	clear(p.withFiles)
}

// owes tells whether announcements must still reach a peer before it is sent a root.
func (p *peer) owes() bool { return len(p.out) > 0 && (!p.indirect || p.urged) || len(p.unacked) > 0 }

// answerIn returns how much longer a peer with a different tree may take to catch up. After that this node asks it for
// the difference.
func (r *Replica) answerIn(p *peer, now time.Time) time.Duration {
	if !p.indirect {
		return r.answerWait - now.Sub(p.toldAt)
	}
	return askAfter + r.siting.patience - min(now.Sub(p.toldAt), now.Sub(r.lastChange))
}

// leavesToOthers tells whether this node still leaves it to other nodes to bring what differs in a peer's tree.
func (r *Replica) leavesToOthers(p *peer) bool {
	if !p.indirect || p.root == r.tree.Root().State {
		return false
	}
	if p.toldAt.IsZero() {
		p.toldAt = time.Now()
	}
	return true
}

// detouring is what is known of a version on its way in, between sites.
type detouring struct {
	detour  bool // its content is to come from a nearer peer than those that have announced it
	hurried bool // but not any more: somebody waits for it
}

// errDetour tells that a content is to come from a nearer peer than those that have announced it.
var errDetour = fmt.Errorf("waiting for a closer peer to get it first: %w", waitError{})

// takesDetour tells whether the fetch of in waits for a nearer peer, because only indirect peers have announced it.
func (r *Replica) takesDetour(in *incoming, from []*peer, now time.Time) bool {
	if slices.ContainsFunc(from, func(p *peer) bool { return !p.indirect }) {
		return false
	}
	if in.hurried || in.onFetch != nil || in.tries > 0 || len(in.from) == 0 || r.at(in.path).is(unpublished) {
		return false
	}
	last := in.came
	if r.siting.brought.After(last) {
		last = r.siting.brought
	}
	wait := fetchAfter + r.siting.patience + time.Duration(in.theirs.Size/slowLine)*time.Second
	if now.Sub(last) >= wait || now.Sub(in.came) >= max(wait, fetchMost) {
		return false
	}
	in.detour = true
	in.after = now.Add(detourLook + time.Duration(r.paths.count(inbound))*time.Millisecond/2)
	return true
}

// brought notes the time if a direct peer has brought in.
func (r *Replica) brought(in *incoming) {
	if r.o.Site != "" && slices.ContainsFunc(in.from, func(p *peer) bool { return !p.indirect }) {
		r.siting.brought = time.Now()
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

// hurry ends the wait for a nearer peer; false: there was none.
func (in *incoming) hurry() bool {
	waits := in.detour && !in.hurried
	if in.hurried = true; waits {
		in.after = time.Time{}
	}
	return waits
}

// nearFirst returns the direct peers in from, or all of from if there are none.
func nearFirst(from []*peer) []*peer {
	near := slices.DeleteFunc(slices.Clone(from), func(p *peer) bool { return p.indirect })
	if len(near) == 0 {
		return from
	}
	return near
}

// indirectLast orders direct peers before indirect ones.
func indirectLast(p, q *peer) int {
	switch {
	case p.indirect == q.indirect:
		return 0
	case p.indirect:
		return 1
	}
	return -1
}

// sites returns the sites that this node knows of, its own first.
func (r *Replica) sites() []control.Site {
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
	add(r.o.Site, r.self, r.siting.standing.Speaks)
	for _, id := range sortedNodes(r.peers) {
		if p := r.peers[id]; p.site != "" {
			add(p.site, id, p.standing.Speaks)
		}
	}
	slices.SortFunc(list[1:], func(a, b control.Site) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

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

// Sites: what is new crosses a line between two sites once. Every session stays as it is, for locks, for members, and
// for whoever asks. But what is new goes from site to site through one node each, which speaks for its own; to all
// others there it is told late, if at all: mostly they have it by then from the one that speaks, which the roots show.
// What is urgent is told and fetched at once, whoever has it: what somebody waits for under a lock, or a majority is to
// have. So nothing depends on who speaks but how much crosses the line. Two that speak for one site for a moment cost a
// second crossing, none costs a delay.

// When something is done about sites.
const (
	speakAfter = 2 * time.Second // the start: by then the others of the site are met
	betterFor  = 5 * time.Second // as long, a node must be better connected than the one that speaks

	// A peer is told after this what others were to bring it, and a millisecond later for each path.
	tellAfter = 3 * time.Second
	// When nothing has come in for so long, a peer elsewhere is asked for what a nearer one was to have: of a file, as
	// much later as it takes at slowLine, in bytes a second. However much else comes in, no file waits longer than
	// fetchMost, unless it takes that long.
	fetchAfter = time.Second
	slowLine   = 128 << 10
	fetchMost  = 30 * time.Minute
	// When nothing has changed for so long, a peer elsewhere is asked for what it has otherwise.
	askAfter = 10 * time.Second
	// So often it is looked whether a nearer peer has a content, and half a millisecond later for each file on its way.
	detourLook = 50 * time.Millisecond

	nearSite = 8 // milliseconds: no site is nearer than another below this
)

// siting is the loop's state of sites. Without a name of the own site, nothing of it is used.
type siting struct {
	standing syncproto.Site // as last told
	should   time.Time      // since when this node would be the one to speak
	looked   time.Time      // when that was last thought about
	brought  time.Time      // when something last came in that a near peer has brought
	patience time.Duration  // 0, but for tests: what is waited longer for what others are to bring
}

// sited is what is known of a peer between sites.
type sited struct {
	site     string
	standing syncproto.Site
	least    time.Duration // the shortest round trip; 0: not known
	indirect bool          // what is new goes to it, and comes from it, through others
	urged    bool          // though indirect, it is told now
	held     time.Time     // since when something is not told; zero: there is nothing
}

// outranks tells whether node a had better speak for a site than b.
func outranks(a merkle.NodeID, s syncproto.Site, b merkle.NodeID, t syncproto.Site) bool {
	return cmp.Or(better(s, t), slices.Compare(a[:], b[:])) > 0
}

// better compares two nodes of a site by how well they are connected with the others.
func better(s, t syncproto.Site) int {
	return cmp.Or(cmp.Compare(s.Sites, t.Sites), cmp.Compare(s.Nodes, t.Nodes), cmp.Compare(t.Away, s.Away))
}

// tendSites finds out who speaks for the own site, and with whom what is new is exchanged.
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

// lookAtSites has tendSites think anew in this turn.
func (r *Replica) lookAtSites() { r.siting.looked = time.Time{} }

// tellSite tells a peer that has a site how this node stands.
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
		if rtt := p.link.RTT(); rtt > 0 && (p.least == 0 || rtt < p.least) { // on a busy machine, one tells little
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

// speaks tells whether this node, which stands as s says, speaks for its site. Who does goes on until somebody better
// speaks.
func (r *Replica) speaks(s syncproto.Site, now time.Time) bool {
	var outranked bool         // another of the site had better speak
	var spoken, overruled bool // one speaks; and had better
	best := s.Relays           // this node is better connected than whoever speaks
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
		r.wakeIn(max(wait, time.Second))
		return false
	}
	r.siting.should = time.Time{}
	return true
}

// placePeer finds out whether what is new is exchanged with a peer itself.
func (r *Replica) placePeer(p *peer) {
	elsewhere := r.o.Site != "" && p.site != "" && p.site != r.o.Site
	indirect := elsewhere && !(r.siting.standing.Speaks && p.standing.Speaks)
	if indirect == p.indirect {
		return
	}
	p.indirect = indirect
	r.log.Debug("what is new goes another way", "peer", p.id.Short(), "site", p.site, "through others", indirect)
	if indirect {
		return
	}
	p.urged, p.held = false, time.Time{}
	p.told = rootKey{} // all is to be told, with who has seen what
	if !p.compared {
		r.startDiff(p)
	}
	r.retryAll()
}

// heldBack tells whether what is to be announced to a peer waits, as others are to bring it.
func (r *Replica) heldBack(p *peer, now time.Time) bool {
	if !p.indirect || len(p.out) == 0 {
		return false
	}
	if p.held.IsZero() {
		p.held = now
	}
	wait := tellAfter + r.siting.patience + time.Duration(len(p.out))*time.Millisecond - now.Sub(p.held)
	if p.urged = p.urged || p.asks > 0 || p.batch || wait <= 0; !p.urged {
		r.wakeIn(wait)
	}
	return !p.urged
}

// urge has a peer told now what was left to others.
func (r *Replica) urge(p *peer) {
	if p.indirect && !p.urged && len(p.out) > 0 {
		p.urged = true
		r.wakeIn(0)
	}
}

// dropHeld forgets what was to be told to a peer that has all that is here.
func (p *peer) dropHeld() {
	if !p.indirect || p.urged || p.batch || len(p.out) == 0 {
		return
	}
	p.out, p.held, p.clear = nil, time.Time{}, time.Now()
	clear(p.queued)
}

// owes tells whether a peer is still to be told something before it is told a root.
func (p *peer) owes() bool { return len(p.out) > 0 && (!p.indirect || p.urged) || len(p.unacked) > 0 }

// answerIn returns how much longer a peer whose tree is another may take to come to the same, before it is asked for
// the difference.
func (r *Replica) answerIn(p *peer, now time.Time) time.Duration {
	if !p.indirect {
		return r.answerWait - now.Sub(p.toldAt)
	}
	return askAfter + r.siting.patience - min(now.Sub(p.toldAt), now.Sub(r.lastChange))
}

// leavesToOthers tells whether others are to make up for what a peer has otherwise, as long as they do.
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
var errDetour = fmt.Errorf("a nearer peer is to have it first: %w", waitError{})

// takesDetour tells whether the content of in waits for a nearer peer to have it, as only indirect ones have announced
// it.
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

// brought notes what has come in through those peers through whom what is new is to come.
func (r *Replica) brought(in *incoming) {
	if r.o.Site != "" && slices.ContainsFunc(in.from, func(p *peer) bool { return !p.indirect }) {
		r.siting.brought = time.Now()
	}
}

// hurry has what is on its way to paths that covers is true of fetched from whoever has it: somebody waits for it.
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
				r.wakeIn(0)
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

// nearFirst leaves those peers through whom what is new is to come, or all where there are none.
func nearFirst(from []*peer) []*peer {
	near := slices.DeleteFunc(slices.Clone(from), func(p *peer) bool { return p.indirect })
	if len(near) == 0 {
		return from
	}
	return near
}

// indirectLast orders peers by whether what is new comes from them.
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

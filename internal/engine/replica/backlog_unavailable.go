package replica

import (
	"slices"
	"time"

	"resonate/internal/engine/peers/replication"
	"resonate/merkle"
)

// This file stops the retries of versions whose content no peer has, so that an idle node does not keep asking for
// them. It is stage 5 of the procedure in backlog_sources.go.
//
// Such a version is paused for unavailableTime. No polling is needed, because each peer that has searched in vain
// announces the file if it gets it later (package replication). The pause also ends when a peer connects, the members
// change, another version of the path is queued, or the content appears in the folder.

// unavailableFiles tracks the incoming versions whose content is reported as missing, and for which no peer is asked
// any more.
type unavailableFiles struct {
	bl     *backlog
	paused map[*incoming]bool
	// members is the number of members at the last call of retryFound.
	members int
}

// unavailableTime is how long a version whose content no peer has is not retried. The pause has a limit because a peer
// may get the content under a name that this node does not sync.
const unavailableTime = time.Hour

// retryWith retries all incoming versions, because p has become a possible source. A store reconnects all the time, so
// a paused version stays paused if p has already answered that it lacks the content, and cannot have got it since.
func (u *unavailableFiles) retryWith(p *peer) {
	for path, queue := range u.bl.paths.queues() {
		for _, in := range queue {
			if !u.paused[in] || !slices.Contains(in.want.Lacking(), p.ID) || p.MayHave(in.theirs.Content) {
				in.want.PeerJoined(p.ID)
				in.endPause()
			}
		}
		u.bl.resume(path)
	}
}

// announced is called when some peers announce a queued version again. If the version is paused, the lazy ones among
// them may be asked again, because a lazy peer downloads the content only when it is asked to search for it.
func (u *unavailableFiles) announced(in *incoming, by []*peer) {
	for _, p := range by {
		if u.paused[in] && u.bl.lazy[p.ID] {
			in.want.PeerJoined(p.ID)
		}
	}
}

// sources returns the peers that are still worth asking for the version, given their answers in found. They may have
// the content, or may get it without announcing it. A peer that has itself searched for the file here is not among the
// latter: it waits for the same version, and announces its arrival.
func (u *unavailableFiles) sources(in *incoming, found replication.Sources) []*peer {
	bl, list := u.bl, slices.Concat(found.Serving, found.Lazy)
	for id, p := range bl.peers {
		differs := in.own && slices.Contains(found.Differing, p) && !slices.Contains(bl.at(in.path).seekers, p)
		if differs || !slices.Contains(in.want.Lacking(), id) {
			list = append(list, p)
		}
	}
	return list
}

// pause stops the retries of the version if it is reported, no peer is worth asking again, and nothing else is about to
// end its wait. found has the peers' answers about its content.
func (u *unavailableFiles) pause(in *incoming, found replication.Sources) {
	if !in.awaitsSource() || !in.obstacle.until.After(time.Now()) || in.want.Local != "" {
		return
	}
	bl, sources := u.bl, u.sources(in, found)
	if in.own && bl.at(in.path).is(sought) {
		bl.replication.NoteAttempt(in.path, in.theirs.Content, sources)
	}
	endsOtherwise := in.givenUp || bl.hasNoSource(in) || len(bl.at(in.path).incoming) > 1 || bl.at(in.path).is(demanded|onHold)
	if !in.reported || len(sources) > 0 || endsOtherwise {
		return
	}
	if bl.search.missed == nil {
		bl.search.missed = make(map[merkle.Hash]bool)
	}
	u.paused[in], bl.search.missed[in.theirs.Content] = true, true
	in.obstacle.until = time.Now().Add(unavailableTime)
}

// retryFound retries the paused versions whose contents have appeared in the folder, or all of them if the number of
// members has changed. It runs in each turn.
func (u *unavailableFiles) retryFound() {
	bl := u.bl
	for _, content := range bl.search.found {
		for path := range bl.fetcher.Paths(content) {
			u.retry(bl.at(path).first())
		}
	}
	if u.members != len(bl.members) {
		for in := range u.paused {
			u.retry(in)
		}
	}
	if bl.search.found, u.members = nil, len(bl.members); len(u.paused) > 0 && bl.paths.count(inbound) == 0 {
		u.paused, bl.search.missed = make(map[*incoming]bool), nil
	}
}

// retry resumes the version if its retries were stopped because no peer had its content. in may be nil.
func (u *unavailableFiles) retry(in *incoming) {
	if u.paused[in] {
		delete(u.paused, in)
		in.endPause()
		u.bl.resume(in.path)
	}
}

// review makes the receiver examine again the versions that are paused for lack of a source, without ending their
// pauses. It is called when a peer has the same tree as this node. That peer no longer has these versions, so they may
// be obsolete.
func (u *unavailableFiles) review() {
	for in := range u.paused {
		u.bl.resume(in.path)
		u.bl.loop.WakeIn(0)
	}
}

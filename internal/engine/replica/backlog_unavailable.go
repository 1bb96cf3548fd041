package replica

import (
	"slices"
	"time"

	"resonate/internal/engine/peers/replication"
	"resonate/merkle"
)

// unavailableFiles are the reported versions for which no peer is asked any more. All have searched in vain, and each
// announces the file if it gets it (package replication). That, a new session, and what this file notices end their
// pause.
type unavailableFiles struct {
	bl      *backlog
	paused  map[*incoming]bool
	members int // how many there were at the last call of retryFound
}

// unavailableTime is the pause of such a version. A peer may get the content under a name that this node leaves out.
const unavailableTime = time.Hour

// retryWith has all versions tried again, because a peer has connected or is asked directly from now on. The store
// connects again and again. It ends no pause of a version that it has searched for, unless it has the content by now.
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

// announced is called when a queued version is announced again. A lazy peer downloads it only if it is asked to search.
func (u *unavailableFiles) announced(in *incoming, by []*peer) {
	for _, p := range by {
		if u.paused[in] && u.bl.lazy[p.ID] {
			in.want.PeerJoined(p.ID)
		}
	}
}

// sources returns the peers that are worth asking again for a version: they may have its content, or get it without
// announcing it. One that has sought the file here waits for the same version, and announces its arrival.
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

// pause stops asking for a version, if the peers' answers allow that.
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

// retryFound tries a version again when its content has turned up in the folder, or its path or the members have
// changed.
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

func (u *unavailableFiles) retry(in *incoming) {
	if u.paused[in] {
		delete(u.paused, in)
		in.endPause()
		u.bl.resume(in.path)
	}
}

// review has the paused versions judged again, without a fetch. A peer with an equal root no longer has them.
func (u *unavailableFiles) review() {
	for in := range u.paused {
		u.bl.resume(in.path)
		u.bl.loop.WakeIn(0)
	}
}

package replica

import (
	"slices"
	"time"

	"resonate/internal/engine/peers/copies"
	"resonate/merkle"
	"resonate/syncproto"
)

// unavailableFiles are the reported versions for which no peer is asked any more. All have searched in vain, and each
// announces the file if it gets it (package copies). That, a new session, and what this file notices end their pause.
type unavailableFiles struct {
	bl      *backlog
	paused  map[*incoming]bool
	members int                    // how many there were at the last call of tend
	polled  map[merkle.NodeID]bool // the peers that do not announce a file when they get it: those before release 8
}

// unavailableTime is the pause of such a version. A peer may get the content under a name that this node leaves out.
const unavailableTime = time.Hour

// joined is called when a session begins.
func (u *unavailableFiles) joined(p *peer, hello *syncproto.Hello) {
	u.polled[p.ID] = hello.Release == 0
}

// pause stops asking for a version, if the peers' answers allow that.
func (u *unavailableFiles) pause(in *incoming, found copies.Sources) {
	bl := u.bl
	hasFailedLast := in.awaitsSource() && in.obstacle.until.After(time.Now()) && in.want.Local == ""
	mayGetItSilently := found.Lazy || found.Differs && in.own
	endsOtherwise := in.givenUp || bl.hasNoSource(in) || len(bl.at(in.path).incoming) > 1 || bl.at(in.path).is(demanded|onHold)
	if !in.reported || !hasFailedLast || len(found.Serving) > 0 || mayGetItSilently || endsOtherwise {
		return
	}
	for id, p := range bl.peers {
		if u.polled[id] || p.IsStore || !slices.Contains(in.want.Lacking(), id) {
			return
		}
	}
	if bl.search.missed == nil {
		bl.search.missed = make(map[merkle.Hash]bool)
	}
	u.paused[in], bl.search.missed[in.theirs.Content] = true, true
	in.obstacle.until = time.Now().Add(unavailableTime)
}

// tend tries a version again when its content has turned up in the folder, or its path or the members have changed.
func (u *unavailableFiles) tend() {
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

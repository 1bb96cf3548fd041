package replica

import (
	"slices"
	"time"

	"resonate/merkle"
	"resonate/replica/internal/core/peers/progress"
	"resonate/replica/internal/subset/partial"
)

// A demand is a file whose content programs wait for.
type demand struct {
	users   int
	ahead   int  // those of them that read the file while it is downloaded
	guessed bool // it began as read-ahead
	since   time.Time
	over    chan struct{} // closed when the download ends
	err     error         // why it failed
}

// isReadMeanwhile reports whether all programs that want the file read it while it is downloaded.
func (d *demand) isReadMeanwhile() bool { return d.ahead > 0 && d.ahead == d.users }

// isGuess reports whether a file is only read ahead.
func (d *demand) isGuess() bool { return d.guessed && d.users == 0 }

// addDemand returns the demand for a file that is elsewhere, and creates it if there is none.
func (r *Replica) addDemand(path string) *demand {
	if r.at(path).demand == nil {
		r.paths.setDemand(path, &demand{since: time.Now(), over: make(chan struct{})})
		r.cache.Reserve(r.tree.Get(path).Size)
		r.loop.WakeIn(0)
	}
	return r.at(path).demand
}

// endDemand wakes the programs that wait for a file, with err if it has not arrived.
func (r *Replica) endDemand(path string, err error) {
	d := r.at(path).demand
	r.paths.setDemand(path, nil)
	d.err = err
	r.cache.Recount()
	r.ahead.Ended(path)
	close(d.over)
	if err == nil {
		for _, p := range r.at(path).seekers {
			r.sessions.Reannounce(p, path, false)
		}
		return
	}
	r.dropSeekers(path, func(p *peer) bool { return r.lazy[p.ID] }) // else two lazy nodes would keep asking each other
	if r.search.lost.IsLost(path, r.tree.Get(path)) {
		return
	}
	if !r.at(path).is(onHold) && !r.pins.Covers(path) {
		r.withdraw(path)
	}
	r.problem(path, "", "")
}

// endDownload ends the download of the synced version of a path. Programs that read it meanwhile go on from peers.
func (r *Replica) endDownload(path string) {
	if d := r.at(path).demand; d != nil && d.isReadMeanwhile() {
		r.endDemand(path, partial.ErrEdited)
	}
	if in := r.at(path).first(); in != nil && in.own && in.counted {
		r.received.Finish(progress.Of(in.theirs))
	}
	r.withdraw(path)
	r.loop.WakeIn(0)
}

// fetchFor downloads a file for a peer that has found no other source, and has asked this node to search for it. The
// peer may not be connected with the nodes that have it.
func (r *Replica) fetchFor(p *peer, path string) {
	if r.isNotDownloaded(path) && len(r.peers) > 1 && slices.Contains(r.at(path).seekers, p) {
		r.addDemand(path).guessed = false
	}
}

// noteSeeker notes a peer's search for a file that is not downloaded. That is its request to fetch the file.
func (r *Replica) noteSeeker(p *peer, path string, content merkle.Hash) {
	if !r.isConnected(p) || !r.isNotDownloaded(path) || r.tree.Get(path).Content != content {
		return
	}
	if seekers := r.at(path).seekers; !slices.Contains(seekers, p) {
		r.paths.setSeekers(path, append(seekers, p))
	}
	r.fetchFor(p, path)
}

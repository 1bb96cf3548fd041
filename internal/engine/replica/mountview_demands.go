package replica

import (
	"slices"
	"time"

	"resonate/internal/engine/peers/progress"
	"resonate/internal/engine/subset/partial"
	"resonate/merkle"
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
func (mv *mountView) addDemand(path string) *demand {
	if mv.at(path).demand == nil {
		mv.paths.setDemand(path, &demand{since: time.Now(), over: make(chan struct{})})
		mv.cache.Reserve(mv.tree.Get(path).Size)
		mv.loop.WakeIn(0)
	}
	return mv.at(path).demand
}

// endDemand wakes the programs that wait for a file, with err if it has not arrived.
func (mv *mountView) endDemand(path string, err error) {
	d := mv.at(path).demand
	mv.paths.setDemand(path, nil)
	d.err = err
	mv.cache.Recount()
	mv.ahead.Ended(path)
	close(d.over)
	if err == nil {
		for _, p := range mv.at(path).seekers {
			mv.sessions.Reannounce(p, path, false)
		}
		return
	}
	mv.paths.dropSeekers(path, func(p *peer) bool { return mv.lazy[p.ID] }) // else two lazy nodes would keep asking each other
	if mv.search.lost.IsLost(path, mv.tree.Get(path)) {
		return
	}
	if !mv.at(path).is(onHold) && !mv.pins.Covers(path) {
		mv.backlog.withdraw(path)
	}
	mv.problem(path, "", "")
}

// endDownload ends the download of the synced version of a path. Programs that read it meanwhile go on from peers.
func (mv *mountView) endDownload(path string) {
	if d := mv.at(path).demand; d != nil && d.isReadMeanwhile() {
		mv.endDemand(path, partial.ErrEdited)
	}
	if in := mv.at(path).first(); in != nil && in.own && in.counted {
		mv.received.Finish(progress.Of(in.theirs))
	}
	mv.backlog.withdraw(path)
	mv.loop.WakeIn(0)
}

// fetchFor downloads a file for a peer that has found no other source, and has asked this node to search for it. The
// peer may not be connected with the nodes that have it.
func (mv *mountView) fetchFor(p *peer, path string) {
	if mv.isNotDownloaded(path) && (len(mv.peers) > 1 || p.Guest && len(mv.peers) > 0) && slices.Contains(mv.at(path).seekers, p) {
		mv.addDemand(path).guessed = false
	}
}

// noteSeeker notes a peer's search for a file that is not downloaded. That is its request to fetch the file.
func (mv *mountView) noteSeeker(p *peer, path string, content merkle.Hash) {
	if !mv.isConnected(p) || !mv.isNotDownloaded(path) || mv.tree.Get(path).Content != content {
		return
	}
	if seekers := mv.at(path).seekers; !slices.Contains(seekers, p) {
		mv.paths.setSeekers(path, append(seekers, p))
	}
	mv.fetchFor(p, path)
}

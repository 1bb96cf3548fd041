package replica

import (
	"slices"
	"time"

	"resonate/internal/engine/peers/progress"
	"resonate/internal/engine/subset/partial"
	"resonate/merkle"
)

// This file keeps the demands. A lazy node downloads a file only while its path has a demand, or is pinned. A program's
// read creates one, and so do read-ahead and a peer that can get the file only through this node. lazy_download.go
// drives the download, and ends the demand when the file is here or cannot be fetched.

// A demand is a request to download one file. All programs that wait for the file share it.
type demand struct {
	// users is the number of programs that wait.
	users int
	// ahead is how many of the users read the file while it is being downloaded.
	ahead int
	// guessed is true if read-ahead has requested the download, and no peer has asked for the file.
	guessed bool
	since   time.Time
	over    chan struct{} // closed when the download ends
	err     error         // why it failed
}

// isReadDuringDownload reports whether all programs that want the file read it while it is downloaded.
func (d *demand) isReadDuringDownload() bool { return d.ahead > 0 && d.ahead == d.users }

// isOnlyReadAhead reports whether only read-ahead wants the file.
func (d *demand) isOnlyReadAhead() bool { return d.guessed && d.users == 0 }

// addDemand returns the request to download the file at path, which all waiting programs share, and creates it if there
// is none.
func (mv *mountView) addDemand(path string) *demand {
	if mv.at(path).demand == nil {
		mv.paths.setDemand(path, &demand{since: time.Now(), over: make(chan struct{})})
		mv.cache.Reserve(mv.tree.Get(path).Size)
		mv.loop.WakeIn(0)
	}
	return mv.at(path).demand
}

// endDemand ends the request to download path, and wakes the programs that wait for it. If err is nil, the file has
// arrived, and is announced again to the peers that have searched for it. Otherwise the download is canceled, unless
// the file is pinned, held or reported as lost.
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
	// Lazy peers are dropped, because two lazy nodes would keep asking each other.
	mv.paths.dropSeekers(path, func(p *peer) bool { return mv.lazy[p.ID] })
	if mv.search.lost.IsLost(path, mv.tree.Get(path)) {
		return
	}
	if !mv.at(path).is(onHold) && !mv.pins.Covers(path) {
		mv.backlog.withdraw(path)
	}
	mv.problem(path, "", "")
}

// endDownload cancels the download of the synced version of a path. Programs that are reading the partial file continue
// to read from peers.
func (mv *mountView) endDownload(path string) {
	if d := mv.at(path).demand; d != nil && d.isReadDuringDownload() {
		mv.endDemand(path, partial.ErrEdited)
	}
	if in := mv.at(path).first(); in != nil && in.own && in.counted {
		mv.received.Finish(progress.Of(in.theirs))
	}
	mv.backlog.withdraw(path)
	mv.loop.WakeIn(0)
}

// fetchFor downloads a file on behalf of p, which has searched for it here after finding no other source. p may have no
// connection to the nodes that store the file. Nothing happens unless this node has a peer other than p.
func (mv *mountView) fetchFor(p *peer, path string) {
	if mv.isNotDownloaded(path) && (len(mv.peers) > 1 || p.Guest && len(mv.peers) > 0) && slices.Contains(mv.at(path).seekers, p) {
		mv.addDemand(path).guessed = false
	}
}

// noteSeeker records that p has searched for a content that this node has in its tree but has not downloaded, and
// starts to download it for p.
func (mv *mountView) noteSeeker(p *peer, path string, content merkle.Hash) {
	if !mv.isConnected(p) || !mv.isNotDownloaded(path) || mv.tree.Get(path).Content != content {
		return
	}
	if seekers := mv.at(path).seekers; !slices.Contains(seekers, p) {
		mv.paths.setSeekers(path, append(seekers, p))
	}
	mv.fetchFor(p, path)
}

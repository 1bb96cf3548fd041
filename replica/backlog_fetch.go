package replica

import (
	"time"

	"resonate/internal/sys/room"
	"resonate/replica/internal/core/peers/fetcher"
	"resonate/replica/internal/core/state/contents"
	"resonate/transfer"
)

// This file connects package fetcher to the incoming versions: it asks for their contents, and continues with them when
// a fetch or a search has ended.

// fetching is the loop's state of the contents that are wanted, and of those on this disk that may spare a download.
type fetching struct {
	fetcher  *fetcher.Table
	parts    *transfer.Parts
	contents *contents.Index
	oldLists transfer.OldLists

	room     *room.Ledger
	lastFull time.Time // when a content last did not fit

	forScripts map[*fetcher.Want]func(temp string, err error) // the wants of no version: see fileHost.Fetch
}

// triesToReport is after how many failed fetches, or about five seconds, the status shows a problem.
const triesToReport = 9

// smallWriters is the number of workers that write files whose bytes came with their announcements.
const smallWriters = 2

// hurry has the incoming versions at the covered paths fetched first, and from any peer: a caller waits for them.
func (r *Replica) hurry(covers func(string) bool) {
	for path := range r.paths.with(inbound) {
		if covers(path) {
			r.hurryAt(path)
		}
	}
}

// hurryAt is hurry for one path.
func (r *Replica) hurryAt(path string) {
	for _, in := range r.at(path).incoming {
		if in.hurry() {
			r.resume(path)
			r.loop.WakeIn(0)
		}
		r.fetcher.Advance(&in.want)
	}
}

// hurry ends the wait for a nearer peer or for an upload, and reports whether there was one.
func (in *incoming) hurry() bool {
	waits := (in.want.AwaitsRelay() || in.uploader != nil) && !in.want.Hurried()
	in.want.Hurry()
	if waits {
		in.endPause()
	}
	return waits
}

// formerNames returns the names under which to ask peers for the file at path. A lazy node may have renamed it without
// having its content.
func (r *Replica) formerNames(path string) []string {
	if !r.o.Lazy {
		return []string{path}
	}
	return r.notes.FormerNames(path)
}

// dropOldParts drops the partial downloads that no fetch has resumed, or can resume. A fetch may have been given up
// after the trees became equal. The peer's last root may be out of date, too.
func (r *Replica) dropOldParts(now time.Time) {
	if r.parts.Len() > 0 && r.paths.count(inbound) == 0 && now.Sub(r.sessions.LastChange) > time.Second && !r.busy(changing) && r.equalToAny() {
		r.parts.DropSettled(now)
	}
	r.parts.DropOld(now)
}

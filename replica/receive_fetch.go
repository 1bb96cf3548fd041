package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"resonate/folder"
	"resonate/internal/sys/room"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/disk/placer"
	"resonate/replica/internal/core/peers/fetcher"
	"resonate/replica/internal/core/state/contents"
	"resonate/replica/internal/core/state/hardlinks"
	"resonate/syncproto"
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

func (r *Replica) initFetcher() {
	r.parts = transfer.NewParts(r.root, r.temps.RemoveOrRetry)
	r.fetcher = fetcher.New(fetcher.Config{
		Folder: r.folder, Catalog: r.catalog, Loop: r.loop, Temps: r.temps, Receiver: r.transfers, Contents: r.contents,
		Shelf: r.shelf, Waiting: r.waiting, Parts: r.parts, History: &r.search.history, Peers: r.peers, Lazy: r.lazy, Room: r.room,
	})
	r.forScripts = make(map[*fetcher.Want]func(string, error))
}

// relayPoll is how often a node checks whether a nearer peer has a content, plus half a millisecond for each incoming
// file.
const relayPoll = 50 * time.Millisecond

// errAwaitsRelay is fetcher.ErrAwaitsRelay as a waitError.
var errAwaitsRelay = fmt.Errorf("%w: %w", fetcher.ErrAwaitsRelay, waitError{})

// fetch starts to fetch the content of a queued version.
func (r *Replica) fetch(in *incoming) error {
	p, now := r.at(in.path), time.Now()
	plan, err := r.fetcher.Choose(&in.want, fetcher.Request{
		Announcers: in.from, Suppliers: in.suppliers(), Names: r.formerNames(in.path), Since: in.came, Edit: in.edit,
		Missed: in.awaitsSource(), NotDownloaded: r.isNotDownloaded(in.path), AnyPeer: in.failed() || p.is(unpublished),
		Independent: in.inBatch != nil || p.rebase != nil,
	}, now)
	switch busy, isBusy := errors.AsType[fetcher.BusyError](err); {
	case isBusy:
		return waitError{busy.Path}
	case errors.Is(err, fetcher.ErrAwaitsRelay):
		in.obstacle.until = now.Add(relayPoll + time.Duration(r.paths.count(inbound))*time.Millisecond/2)
		return errAwaitsRelay
	case err != nil:
		return err
	case plan.Source == fetcher.Copy:
		in.endPause()
	case plan.Source == fetcher.Blocks:
		r.completePlan(&plan, in.path, in.theirs)
		plan.Own.Patches = r.triesPatch(in)
	}
	r.problems.Clear(roomOwner, in.path)
	return r.fetcher.Start(&in.want, plan)
}

// completePlan adds what is known of a path to the plan to fetch e for it block by block.
func (r *Replica) completePlan(plan *fetcher.Plan, path string, e *merkle.Entry) {
	plan.Own.Old, plan.Own.Former = r.knownAt(path), r.notes.OldName(path, e)
	if rec := r.catalog.Record(path); rec != nil {
		plan.Own.Base = rec.Blocks()
	}
	plan.Demanded = r.at(path).is(demanded)
}

// collectFetched takes the results of the fetches and searches that have ended.
func (r *Replica) collectFetched(now time.Time) {
	for res := range r.fetcher.Results() {
		queue := r.at(res.Path).incoming
		if i := slices.IndexFunc(queue, func(in *incoming) bool { return &in.want == res.Want }); i >= 0 {
			r.fetched(queue[i], res, now)
		} else if done := r.forScripts[res.Want]; done != nil {
			delete(r.forScripts, res.Want)
			r.fetcher.Remove(res.Want)
			done(res.Job.Temp, res.Err)
		}
		r.resume(res.Path)
	}
}

// triesToReport is after how many failed fetches, or about five seconds, the status shows a problem.
const triesToReport = 9

// fetched continues with a version whose fetch or search has ended.
func (r *Replica) fetched(in *incoming, res fetcher.Result, now time.Time) {
	if res.Err != nil && r.ctx.Err() != nil {
		in.pause(reconcile.ForRetry, now.Add(waitAgain)) // the node is stopping, which is no problem of this version
		return
	}
	switch res.Outcome {
	case fetcher.Fetched:
		if res.Job.Patch != nil {
			r.patch(in, res.Job)
			return
		}
		in.content = placer.Written(res.Job.Temp, res.Disk, res.Job.Blocks)
		r.bases.Adopt(in.path, in.theirs.Content, res.Data)
	case fetcher.Missing: // usually the peer has another version by now, and will announce it
		in.tries++
		in.pause(reconcile.ForSource, now.Add(in.want.RetryAfter(now.Sub(in.came))))
		if r.needsSearch(in) {
			r.fetcher.Search(&in.want, in.came)
		}
		if in.tries > triesToReport || in.givenUp {
			r.reportMissing(in)
		}
	case fetcher.OtherSource:
		in.endPause()
	case fetcher.Disconnected:
		in.pause(reconcile.ForRetry, now.Add(50*time.Millisecond))
	case fetcher.Failed:
		r.blocked(in, res.Err, now)
	case fetcher.NotHere:
		if r.isLost(in) {
			r.reportMissing(in)
		}
	}
}

// handleOffer handles the blocks that a peer offers of a file that it is still reading.
func (r *Replica) handleOffer(p *peer, m *syncproto.Offer) error {
	if err := folder.Allowed(m.Path); err != nil {
		return err
	}
	if r.fetcher.IsNew(m) && r.wantsOffer(m) {
		if err := r.fetcher.StartPrefetch(p, m); err != nil {
			r.log.Debug("an offer is not prefetched", "path", m.Path, "cause", err)
		}
	}
	r.fetcher.Offered(p, m)
	return nil
}

// wantsOffer reports whether to prefetch an offered file: it is new here, it is not ignored, and the disk has room for
// twice its size.
func (r *Replica) wantsOffer(m *syncproto.Offer) bool {
	if r.o.Lazy || r.at(m.Path).is(inbound) || r.tree.Get(m.Path).Live() || r.catalog.Skips(m.Path, false) {
		return false
	}
	// The file may be a copy of a version in the history.
	if _, err := r.root.Lstat(m.Path); !folder.Absent(err) || len(r.folder.KeptVersions(m.Path, 1)) > 0 {
		return false
	}
	free, err := r.root.Free()
	return err == nil && uint64(m.Size) <= free/2
}

// smallWriters is the number of workers that write files whose bytes came with their announcements.
const smallWriters = 2

// dropOldParts drops the partial downloads that no fetch has resumed, or can resume. A fetch may have been given up
// after the trees became equal. The peer's last root may be out of date, too.
func (r *Replica) dropOldParts(now time.Time) {
	if r.parts.Len() > 0 && r.paths.count(inbound) == 0 && now.Sub(r.sessions.LastChange) > time.Second && !r.busy(changing) && r.equalToAny() {
		r.parts.DropSettled(now)
	}
	r.parts.DropOld(now)
}

// equalToAny reports whether a connected peer has the same tree.
func (r *Replica) equalToAny() bool {
	root := r.tree.Root().State
	return anyKey(r.peers, func(id merkle.NodeID) bool { return r.peers[id].Root == root })
}

// maxArrival is how long a deletion waits for the same content to have come under another name.
const maxArrival = fetcher.MaxWait

// awaitedCopy returns the path that a deletion waits for, or "". That path is about to get the content of the deleted
// file, and can take it from there without a fetch.
func (r *Replica) awaitedCopy(in *incoming, mine *merkle.Entry) string {
	if in.theirs.Live() || !mine.Live() || mine.Kind != merkle.File || time.Since(in.came) > maxArrival || r.isAwaitedAbove(in.path) {
		return ""
	}
	if mine.Size == 0 {
		return r.awaitedEmptyCopy(in, mine)
	}
	for path := range r.fetcher.Paths(mine.Content) {
		if path != in.path {
			return path
		}
	}
	return r.bundledElsewhere(mine.Content)
}

// isAwaitedAbove reports whether a version that replaces a directory above path is ready, and waits for the directory
// to be empty. The deletion of path must not wait then. The two would wait for each other if the content of path goes
// there, or to the place of another such directory.
func (r *Replica) isAwaitedAbove(path string) bool {
	for dir := dirOf(path); dir != ""; dir = dirOf(dir) {
		queue := r.at(dir).incoming
		if len(queue) > 0 && queue[0].theirs.Live() && !queue[0].theirs.IsDir() && (queue[0].theirs.Kind != merkle.File || queue[0].content.Ready()) {
			return true
		}
	}
	return false
}

// handOver passes the fetched file that in no longer needs to a version that differs only in its path. That happens
// when a file is renamed while it is being sent.
func (r *Replica) handOver(in *incoming) bool {
	if in.theirs.Kind != merkle.File || in.theirs.Size == 0 || !in.theirs.Link.IsZero() {
		return false
	}
	for path := range r.fetcher.Paths(in.theirs.Content) {
		heir := r.at(path).last()
		if heir == nil || heir == in || heir.underWay() || heir.content.Ready() || !hardlinks.SameFile(heir.theirs, in.theirs) {
			continue
		}
		heir.content = in.content.Take()
		r.resume(path)
		return true
	}
	return false
}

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

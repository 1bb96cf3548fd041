package replica

import (
	"context"
	"slices"
	"time"

	"resonate/internal/engine/peers/barriers"
	"resonate/internal/engine/peers/fetcher"
	"resonate/internal/engine/state/loop"
	"resonate/internal/engine/subset/partial"
	"resonate/internal/engine/transfer"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/pkg/timers"
)

// This file lets a program read a large file before its download has finished. Package partial does the reading.
// FetchAhead serves a synced file that is not downloaded, and Expectations.Read an incoming version. lazyfiles.go
// explains files on demand.

// A PartialFile is a file that is read while it is being fetched.
type PartialFile = partial.Download

// FetchAhead begins to fetch the synced content of a path, and returns as soon as it can be read. It returns nil if the
// file is already here, is small, or can no longer be fetched. The caller closes the PartialFile. Its File is
// nil if the file does not fit on the disk or in the cache: ReadAt then reads from the peers.
func (lz *lazyFiles) FetchAhead(ctx context.Context, path string) (*PartialFile, error) {
	return lz.partialReader(partialHost{lz}).Open(ctx, path)
}

func (lz *lazyFiles) partialReader(host partial.Host) *partial.Reader {
	return &partial.Reader{Loop: lz.loop, Sessions: lz.sessions, Receiver: lz.backlog.transfers, Host: host, Log: lz.log}
}

// Read waits for the version that is on its way to path, on behalf of a program that only reads. It returns nil if the
// version is in the folder, or will not come. If the transfer takes long, it returns the partial file and its
// attributes as soon as reading can begin. The loop then calls placed when that version, or an edit of it, is in the
// folder.
func (x Expectations) Read(ctx context.Context, path string, placed func(path string)) (*PartialFile, *Placeholder, error) {
	lz := x.lz
	host := &arrivingHost{partialHost: partialHost{lz}}
	for {
		var job *transfer.Job
		err := lz.closeToOpen.AwaitOr(ctx, path, func() bool { job = host.readableJob(path); return job != nil })
		if err != nil || job == nil {
			return nil, nil, err
		}
		if c := lz.partialReader(host).Join(ctx, &lz.mountView.earlyReaders, job, placed); c != nil {
			return c, lz.placeholderOf(job.Entry.Attributes), nil
		}
		if err := timers.Sleep(ctx, loop.PollInterval); err != nil {
			return nil, nil, err
		}
	}
}

// readAfter is how long a version must have been queued before programs read its partial file.
const readAfter = time.Second

// An arrivingHost is the partial.Host for one program that reads a peer's version while it is still being transferred.
// Unlike partialHost, it does not use peers that have stopped answering.
type arrivingHost struct {
	partialHost
	probes barriers.Prober
	// proof is a request that tests whether the peers with the content respond. An answer shows that one of them was
	// reachable after the program's open.
	proof *barriers.Barrier
}

// readableJob returns the transfer from which the expected version of a path can be read, or nil. If the path has an
// older version, a source must first answer a probe: reading the older version is better than a read that fails
// halfway.
func (h *arrivingHost) readableJob(path string) *transfer.Job {
	lz, in := h.lz, h.lz.at(path).first()
	switch {
	case in == nil || in.want.State() != fetcher.Fetching || !partial.MayJoin(in.want.Job()) || time.Since(in.receivedAt) < readAfter:
		return nil
	case !lz.closeToOpen.At(path).In(in.theirs), appfiles.Named(path).Kind == appfiles.Git: // git's files must wait for their objects
		return nil
	case lz.catalog.LastDisk(path).Kind == 0 && !lz.isNotDownloaded(path), len(h.proof.Answered()) > 0:
		return in.want.Job()
	case h.proof.Passed():
		h.proof = lz.barriers.Probe(h.presentSources(in.want.Job())...)
	}
	return nil
}

// presentSources returns the peers that job fetches from, and that are answering.
func (h *arrivingHost) presentSources(job *transfer.Job) []*peer {
	now := time.Now()
	return slices.DeleteFunc(h.lz.backlog.fetcher.LikelyPeers(), func(p *peer) bool { return !job.Asks(p.Source) || p.Silence.Absent(now) })
}

func (h *arrivingHost) Job(path string, content merkle.Hash) *transfer.Job {
	h.probes.Probe(h.lz.barriers, time.Now())
	if job := h.partialHost.Job(path, content); job.IsLong() && len(h.presentSources(job)) > 0 {
		return job
	}
	h.lz.closeToOpen.Touch(path)
	return nil
}

func (h *arrivingHost) Locations(path string) (places []transfer.Location) {
	for _, p := range h.lz.backlog.fetcher.LikelyPeers() {
		if !p.Silence.Absent(time.Now()) {
			places = append(places, transfer.Location{Source: p.Source, Path: path})
		}
	}
	return places
}

// A partialHost implements partial.Host for a synced file that is not downloaded.
type partialHost struct{ lz *lazyFiles }

func (h partialHost) Fetch(ctx context.Context, path string) error { return h.lz.Fetch(ctx, path) }

func (h partialHost) FetchBehind(ctx context.Context, path string) error {
	return h.lz.awaitContent(ctx, path, 1)
}

func (h partialHost) Missing(path string) *merkle.Attributes {
	if e := h.lz.Elsewhere(path); e != nil {
		return &e.Attributes
	}
	return nil
}

// Fits reports whether a file that a program reads is to be stored here. It must fit the disk, and must be pinned or
// fit the cache. An earlier version that is read because no peer can supply the current one (mountview_previous.go) is
// never stored.
func (h partialHost) Fits(ctx context.Context, path string, size int64) bool {
	lz := h.lz
	var pinned, standsIn bool
	if lz.loop.Do(ctx, func() { pinned, standsIn = lz.pins.Covers(path), lz.mountView.readsPrevious(path) }) != nil {
		return true // the download reports the error
	}
	return !standsIn && lz.fitsDisk(size) && (pinned || lz.fitsCache(size))
}

func (lz *lazyFiles) fitsDisk(size int64) bool {
	free, err := lz.root.Free()
	return err != nil || uint64(size+size/16) <= free
}

func (lz *lazyFiles) fitsCache(size int64) bool { return lz.o.CacheSize == 0 || size <= lz.o.CacheSize }

func (h partialHost) Job(path string, content merkle.Hash) *transfer.Job {
	if in := h.lz.at(path).first(); in != nil && in.inProgress() && in.theirs.Content == content {
		return in.want.Job()
	}
	return nil
}

func (h partialHost) Locations(path string) (places []transfer.Location) {
	lz := h.lz
	for _, p := range lz.backlog.fetcher.LikelyPeers() {
		for _, name := range lz.backlog.formerNames(path) {
			places = append(places, transfer.Location{Source: p.Source, Path: name})
		}
	}
	return places
}

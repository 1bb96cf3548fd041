package fetcher

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"resonate/internal/engine/disk/unstorable"
	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/transfer"
	"resonate/internal/folder/index"
	"resonate/merkle"
)

// This file picks the cheapest source for a content (Choose), and starts the job that fetches it (Start). The package
// comment in fetcher.go has the whole mechanism.

// MaxWait is how long a version waits for the same content to arrive under another name.
const MaxWait = 30 * time.Second

// A Request is what the replica knows of a version when it asks for the content.
type Request struct {
	Announcers []*session.Peer // the peers that announced the version, newest last; some may be disconnected
	Suppliers  []*session.Peer // the announcers that have the content
	Names      []string        // the paths at which peers may have it; each try takes the next
	Since      time.Time       // when the version was received
	Rotation   int             // an offset for the choice of the peer and the name, which rotates with each failure

	Edit          bool // the version is a recent edit, and not bulk work
	Missed        bool // the last try has found no source
	NotDownloaded bool // the file at its path has no blocks on this disk
	AnyPeer       bool // the fetch must not wait for a nearer peer
	Independent   bool // the fetch must not wait for another path's download, which could deadlock
}

// A Source is a way to get a content.
type Source uint8

// The sources, in the order in which Choose prefers them.
const (
	Inline Source = iota // the bytes that came with the announcement
	Copy                 // a file on this disk, without a peer
	Whole                // one request to one peer, which may send its difference from the file at the path
	Blocks               // block by block, from this disk (see transfer.LocalSources) or else from all suppliers
)

// A Plan says how a content is fetched.
type Plan struct {
	Source Source
	Peers  []*session.Peer

	// Own lists the local files that may have some of the blocks. The table sets Own.Twin, a file with the whole
	// content, and Own.Kept, a partial download. For the source Blocks, the caller fills in the rest.
	Own      transfer.LocalSources
	Demanded bool // a program waits for a part of the file

	name       string
	blocks     merkle.BlockList
	edit       bool
	unsupplied bool // the version was announced, but by no connected peer that has the content
}

// A BusyError reports that the same content is being downloaded for Path. The caller should try again after a Result
// for Path, or when the version of Path has been applied.
type BusyError struct{ Path string }

func (e BusyError) Error() string { return "it is being fetched for " + e.Path }

// ErrAwaitsRelay reports that a content is to come from a nearer peer than those that have announced it.
var ErrAwaitsRelay = errors.New("waiting for a closer peer to get it first")

// errClosed reports that the receiver has stopped.
var errClosed = errors.New("the receiver is closed")

// Choose picks the source of a content. It fails with transfer.ErrNoSource, ErrAwaitsRelay or a BusyError. If the
// content did not fit and still does not, it fails with a diskspace.FullError, so that no peer is asked again.
func (t *Table) Choose(w *Want, req Request, now time.Time) (Plan, error) {
	e, try := w.entry, int(w.failures)+req.Rotation
	p := Plan{name: req.Names[try%len(req.Names)], blocks: w.Blocks, edit: req.Edit}
	if w.full != nil {
		claim, err := t.c.Room.Claim(w.full.Need)
		if err != nil {
			return p, err
		}
		claim.Release()
	}
	if e.Size == 0 || int64(len(w.Data)) == e.Size {
		p.Source = Inline
		return p, nil
	}
	if file, blocks := t.storedCopy(w, req.Missed); file != "" {
		p.Source, p.Own.Twin, p.blocks = Copy, file, blocks
		return p, nil
	}

	p.Peers = t.peersFor(w, req, try)
	p.unsupplied = len(req.Announcers) > 0 && !slices.ContainsFunc(req.Suppliers, t.isConnected)
	if len(p.Peers) == 0 {
		w.countFailure()
		return p, transfer.ErrNoSource
	}
	if t.awaitsRelay(w, req, p.Peers, now) {
		w.awaitedRelay = true
		return p, ErrAwaitsRelay
	}
	if path := t.EndPrefetch(w.path, e.Content); path != "" {
		return p, BusyError{path}
	}
	other := t.rows[e.Content].download
	mayWait := other != nil && now.Sub(req.Since) < MaxWait
	if mayWait && !other.listed { // the other download was canceled; wait, so that its blocks can be reused
		return p, BusyError{other.path}
	}

	p.Own.Twin = t.twin(w)
	if p.Own.Twin == "" && t.fitsOneRequest(w, req) {
		p.Source = Whole
		return p, nil
	}
	if mayWait && other.path != w.path && !req.Independent {
		return p, BusyError{other.path}
	}
	p.Source = Blocks
	return p, nil
}

// storedCopy returns the file in which the content was saved while its version waited for a program to close the path
// (package postponed), and its blocks, or "". missed says that the last fetch has failed. If that fetch was a copy of
// the saved file, the file is damaged, and storedCopy drops it.
func (t *Table) storedCopy(w *Want, missed bool) (string, merkle.BlockList) {
	file, blocks := t.c.Waiting.Content(w.path, w.entry.Content)
	if file != "" && file == w.Local && missed {
		w.Local = ""
		t.c.Waiting.Drop(w.path)
		return "", nil
	}
	return file, blocks
}

// twin returns a file on this disk that is known to have the content, or "".
func (t *Table) twin(w *Want) string {
	switch {
	case w.Local != "":
		return w.Local
	case t.c.Unstorable.Has(w.entry.Content):
		return unstorable.Path(w.entry.Content)
	}
	return cmp.Or(t.c.Contents.Find(w.entry), t.c.Contents.FindSmall(w.path, w.entry))
}

// fitsOneRequest reports whether a content is small, and none of its blocks can be expected on this disk.
func (t *Table) fitsOneRequest(w *Want, req Request) bool {
	job := transfer.Job{Entry: w.entry, Blocks: w.Blocks}
	return len(w.Blocks) == 1 || w.entry.Size <= merkle.MinBlock || job.FitsOneRequest() && req.NotDownloaded && !t.c.Parts.Has(w.path)
}

// Start starts the job for a plan that Choose has just returned. Unless it fails, a Result follows.
func (t *Table) Start(w *Want, p Plan) error {
	job := &transfer.Job{
		Path: w.path, Named: p.name, Entry: w.entry, Temp: t.c.Folder.TempName(), Edit: p.edit, Awaited: w.urgent,
		Data: w.Data, Blocks: p.blocks, Count: w.Count, Difference: w.Difference,
		Replaces: t.c.Catalog.CurrentDisk(w.path).Kind == merkle.File,
	}
	if job.Blocks == nil && p.Own.Twin != "" {
		job.Blocks = t.c.Catalog.BlocksOf(p.Own.Twin, w.entry.Content)
	}
	d := download{w, job, p.Source, p.unsupplied}
	job.Ended = func(disk index.Disk, err error) {
		t.ended = append(t.ended, func() Result { return t.finish(d, disk, err) })
		if errors.Is(err, transfer.ErrNotBegun) { // only this error can be reported in the middle of a turn
			t.c.Loop.WakeIn(0)
		}
	}
	if err := t.submit(w, job, p); err != nil {
		w.countFailure()
		return err
	}
	w.state, w.job, w.awaitedRelay = Fetching, job, false
	return nil
}

// submit gives a job to the workers of its source.
func (t *Table) submit(w *Want, job *transfer.Job, p Plan) error {
	content := w.entry.Content
	switch p.Source {
	case Inline:
		if !t.c.Receiver.PutSmall(job) {
			return errClosed
		}
	case Copy:
		w.Local, p.Own.Kept = p.Own.Twin, t.c.Parts.Take(w.path, content)
		job.MakeLong(nil, p.Own, false)
		t.c.Loop.Go(func() { t.c.Receiver.CopyLocal(job) })
	case Whole:
		if !p.Peers[0].Source.Put(job) {
			return transfer.ErrNoSource
		}
	case Blocks:
		sources := make([]*transfer.Source, len(p.Peers))
		for i, peer := range p.Peers {
			sources[i] = peer.Source
		}
		p.Own.Kept = t.c.Parts.Take(w.path, content)
		job.MakeLong(sources, p.Own, p.Demanded)
		if !sources[0].Put(job) {
			t.endDownload(w)
			t.c.Parts.Keep(job, nil) // for the next try
			return transfer.ErrNoSource
		}
		r := t.rows[content]
		r.download = w
		t.store(content, r)
	}
	return nil
}

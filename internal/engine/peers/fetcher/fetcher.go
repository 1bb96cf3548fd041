// Package fetcher gets the contents that incoming versions need, each into a verified temporary file.
//
// A Table has a row for each wanted content, with a Want for each version that needs it. A content of several blocks is
// downloaded once: the other wants wait, and then find it on this disk. So a rename during a download only adds a
// second want to the same row.
//
// The replica adds a Want in the state Idle. Choose picks a source, and Start makes the want Fetching. If no source has
// the content, Search makes it Searching. Both end with a Result, and collecting that makes the want Idle again. A want
// may be removed in any state. If work is still running for it, the outcome is Released.
//
//   - Where a content comes from, in order: sources.go.
//   - Which peers are asked: peers.go.
//   - How a download ends: results.go.
//   - If no source has the content: search.go.
//   - Files that a peer offers before it knows their hashes: prefetch.go.
//
// The table belongs to a replica's loop, and never calls the replica. The replica decides when a content is fetched or
// searched for, and collects the results in each turn. Package transfer moves the bytes.
package fetcher

import (
	"iter"
	"maps"
	"slices"
	"time"

	"resonate/internal/engine/disk/postponed"
	"resonate/internal/engine/disk/tempfiles"
	"resonate/internal/engine/disk/unstorable"
	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/contents"
	"resonate/internal/engine/state/loop"
	"resonate/internal/engine/transfer"
	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
	"resonate/merkle"
	"resonate/pkg/fs/diskspace"
	"resonate/syncproto"
)

// Config has the dependencies of a Table.
type Config struct {
	Folder   *folder.Folder
	Catalog  *catalog.Catalog
	Loop     *loop.Loop
	Temps    *tempfiles.Manager
	Receiver *transfer.Receiver
	Room     *diskspace.Reservations // the disk space reservations that Receiver uses

	// These are the places on this disk where a content may already be.
	Contents   *contents.Index
	Unstorable *unstorable.Store
	Waiting    *postponed.Store
	Parts      *transfer.PartialDownloads
	History    *historydir.History

	// Package session keeps these up to date.
	Peers map[merkle.NodeID]*session.Peer
	Lazy  map[merkle.NodeID]bool
}

// A Table holds the wanted contents.
type Table struct {
	c          Config
	rows       map[merkle.Hash]row
	prefetches []*Prefetch
	// ended has a function for each fetch or search that has ended. Results calls it to get the result.
	ended     []func() Result
	canceling int // downloads of removed wants that have not ended yet
	// lastDirect is when a version was last handled that came from a direct peer: one whose changes do not travel
	// through the gateways of sites.
	lastDirect time.Time
	nextWalk   time.Time // when inFolder may walk the tree again
}

// A row is the table's entry for one content hash: the versions that want the content, and where it comes from.
type row struct {
	wants    []*Want
	download *Want  // the want that downloads the blocks, or has them and is not applied yet; nil: none
	inFolder string // a file that had the content at the last walk; "": none
}

// New returns an empty table.
func New(c Config) *Table { return &Table{c: c, rows: make(map[merkle.Hash]row)} }

// A Want is one version's request for its content. It must not be copied after Add.
type Want struct {
	// These come from the announcement of the version.
	Data       []byte           // the content of a small file
	Blocks     merkle.BlockList // nil: the list must be requested
	Count      uint64           // the number of blocks; 0: unknown
	Difference *syncproto.Difference

	// Local is a file in the folder or the history that has the content; "": none is known.
	Local string

	path    string
	entry   *merkle.Entry
	job     *transfer.Job
	full    *diskspace.FullError // set if the last fetch failed for lack of disk space
	lacking []merkle.NodeID      // the peers that have searched for the content in vain

	// These count the failed fetches: all of them, those since another peer that has the content announced the version,
	// and those since a peer connected.
	failures, failuresSinceSupplier, failuresSinceJoin int32

	state        State
	listed       bool // the want is in the table: Add was called, and Remove was not
	awaitedRelay bool
	urgent       bool
}

// A State says what is being done for a Want. It returns to Idle when the result is collected.
type State uint8

// The states.
const (
	Idle State = iota
	Fetching
	Searching
)

// State returns what is being done for w.
func (w *Want) State() State { return w.state }

// Job returns the running job, or the last one if that has not brought the whole content. It may be nil.
func (w *Want) Job() *transfer.Job { return w.job }

// Refused returns how many bytes the last fetch needed if it failed for lack of disk space, and otherwise 0.
func (w *Want) Refused() int64 {
	if w.full == nil {
		return 0
	}
	return w.full.Need.Bytes
}

// hasRow reports whether the table lists the requests for e under its content hash. Only files that are not empty have
// a content to share.
func hasRow(e *merkle.Entry) bool { return e.Kind == merkle.File && e.Size > 0 }

// Add registers w as the want for the version e of path. Nothing is fetched before Start.
func (t *Table) Add(w *Want, path string, e *merkle.Entry) {
	w.path, w.entry, w.listed = path, e, true
	if hasRow(e) {
		r := t.rows[e.Content]
		r.wants = append(r.wants, w)
		t.store(e.Content, r)
	}
}

// Remove unregisters a want, and cancels its download if that goes block by block. The next fetch of the same content
// waits until the requested blocks have arrived, and then resumes the partial download.
func (t *Table) Remove(w *Want) {
	if !w.listed {
		return
	}
	w.listed = false
	if !hasRow(w.entry) {
		return
	}
	r := t.rows[w.entry.Content]
	i := slices.Index(r.wants, w)
	r.wants = slices.Delete(r.wants, i, i+1)
	if job := w.job; w.state == Fetching && job.IsLong() {
		r.download = w
		t.canceling++
		t.c.Loop.Go(func() { t.c.Receiver.Cancel(job) })
	} else if r.download == w {
		r.download = nil
	}
	t.store(w.entry.Content, r)
}

// store saves r as the table's entry for content. It deletes the entry if no version wants the content and no download
// of it is left.
func (t *Table) store(content merkle.Hash, r row) {
	if len(r.wants) == 0 && r.download == nil {
		delete(t.rows, content)
	} else {
		t.rows[content] = r
	}
}

// IsBusy reports whether a fetch of content that got a BusyError for path must still wait: for the early download of a
// file that is not announced yet, or for a canceled download of content.
func (t *Table) IsBusy(path string, content merkle.Hash) bool {
	other := t.rows[content].download
	return t.PrefetchAt(path) != nil || other != nil && other.path == path && !other.listed
}

// Paths returns the paths that want a content, the earliest first. The caller must not add or remove wants meanwhile.
func (t *Table) Paths(content merkle.Hash) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, w := range t.rows[content].wants {
			if !yield(w.path) {
				return
			}
		}
	}
}

// Canceling reports whether the download of a removed want has yet to end.
func (t *Table) Canceling() bool { return t.canceling > 0 }

// Shrink frees the memory of deleted rows.
func (t *Table) Shrink() { t.rows = maps.Collect(maps.All(t.rows)) }

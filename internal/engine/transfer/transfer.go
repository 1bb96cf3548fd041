// Package transfer moves file contents between nodes. A Receiver writes the content of a version to a temporary file,
// verifies its hash, and sets its mode and mtime. For a sending node, the package tracks what peers are fetching, and
// caches block lists that they may still have.
//
// A small file arrives with its announcement (inline.go), or is fetched in a batch (batch.go). A large file is a "long"
// job. It is assembled from blocks, each verified by its hash:
//
//   - Blocks on the local disk are copied (localblocks.go): from the file at the path, from a file with the same
//     content, or from a partial download (resume.go). If many are missing, the history is searched too
//     (historyblocks.go).
//   - On btrfs and XFS, unmoved blocks are cloned from the old version without being read (reflink.go). On other file
//     systems, a small edit becomes a patch (docs/dev/files.md).
//   - The other blocks are fetched in pieces, by any idle stream, from all Sources that have the content
//     (largefile.go).
//
// Of a block that resembles a part of the old file, only the difference is fetched (delta.go).
//
// The package knows nothing of trees or locks. Its owner submits Jobs, and is called back on its own goroutine when a
// job has ended.
//
// queue.go decides what is fetched first, window.go how much at a time, and metered.go what is not fetched now.
package transfer

import (
	"context"
	"errors"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/diskspace"
	"resonate/syncproto"
)

// ErrNoSource means that no connected peer has the file.
var ErrNoSource = errors.New("no peer that has it is connected")

// ErrNotBegun means that a job's source disconnected or timed out before the job started. Another source may be tried
// immediately.
var ErrNotBegun = errors.New("no peer has started to send it")

// Options configure where a Receiver writes, and how it calls its owner.
type Options struct {
	Folder  *folder.Folder
	History *historydir.History
	Blocks  func(path string) (merkle.BlockList, error) // the stored block list of a path's synced version
	Post    func(func())                                // runs a function on the owner's goroutine
	Leave   func(temp string, cause error)              // reports a temporary file that could not be removed
}

// A Receiver works on jobs until its context ends. It is safe for concurrent use.
type Receiver struct {
	Silence  time.Duration // how long a peer may leave requests unanswered; set it before the first use
	Received atomic.Int64  // bytes of blocks received

	o      Options
	ctx    context.Context
	room   *diskspace.Reservations
	limits hiddenLimits
	local  *jobQueue // jobs with complete content

	allowance, mediaAllowance *rate.Limiter // in bytes, for metered sources
}

// NewReceiver returns a Receiver. Its owner runs WriteSmall, and FetchFrom for each source.
func NewReceiver(ctx context.Context, o Options) *Receiver {
	return &Receiver{
		Silence: silentTime, o: o, ctx: ctx, room: diskspace.FromContext(ctx), local: newJobQueue(),
		allowance: newAllowance(), mediaAllowance: newAllowance(),
	}
}

// Close makes WriteSmall return.
func (r *Receiver) Close() { r.local.close() }

// removePartial removes a temporary file that was never complete.
func (r *Receiver) removePartial(temp string) {
	if err := r.o.Folder.Root.Remove("fetch.remove", temp); err != nil && !folder.Absent(err) {
		r.o.Post(func() { r.o.Leave(temp, err) })
	}
}

// A Job is the fetch of one file.
type Job struct {
	Path       string
	Named      string // the path under which the peers have it
	Entry      *merkle.Entry
	Blocks     merkle.BlockList      // nil: must be requested
	Difference *syncproto.Difference // from an earlier block list to this one; nil: not announced
	Count      uint64                // the number of blocks; 0: not announced
	Data       []byte                // the content, if it was announced; also that of a fetched small file
	Edit       bool                  // it is a recent edit, which precedes bulk work if little has to be fetched
	Awaited    bool                  // a caller waits for it, so it is fetched from a metered source too
	Replaces   bool                  // a file is at Path, which a small one may resemble
	Temp       string                // the temporary file; its name changes until the job has ended

	// Patch is set when a job has succeeded with only the blocks that a patch needs. Temp then has these at their
	// offsets, and the owner applies the patch.
	Patch *historydir.Patch

	// Ended is called once, on the owner's goroutine. If err and Patch are nil, Temp is complete and verified, and disk
	// is its record.
	Ended func(disk index.Disk, err error)

	urgent   atomic.Bool
	admitted atomic.Bool // it may use metered sources
	file     *os.File
	room     *diskspace.Claim
	testTook time.Duration // how long a failed test of its room by writing has taken
	dense    bool          // the file may hold other data, so zeros must be written too
	long     *longFetch    // nil: the file is fetched in a batch
}

// Prioritize notes that a caller waits for j, and reports whether that is new. Source.Advance has to follow.
func (j *Job) Prioritize() bool { return !j.urgent.Swap(true) }

// IsLong reports whether j is a long job: a large file that is fetched block by block. j may be nil.
func (j *Job) IsLong() bool { return j != nil && j.long != nil }

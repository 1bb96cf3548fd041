// Package transfer moves contents between nodes. A Receiver gets the content of a version into a temporary file. It
// uses the bytes that came with the announcement, this disk, the parts of an earlier try, and the Sources that have the
// content. For a sending node, the package remembers what peers are fetching, and block lists that they may still have.
//
// It knows no tree and no lock. Its owner hands it Jobs, and is called on its own goroutine when a job has ended.
package transfer

import (
	"context"
	"errors"
	"os"
	"sync/atomic"
	"time"

	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/syncproto"
)

// ErrNoSource tells that no peer that has a file is connected.
var ErrNoSource = errors.New("no peer that has it is connected")

// ErrNotBegun tells that a job was taken back from a source that is gone or silent. Another may be asked at once.
var ErrNotBegun = errors.New("no peer has begun to send it")

// Options say where a Receiver writes, and how it reaches its owner.
type Options struct {
	Folder *folder.Folder
	Blocks func(path string) (merkle.BlockList, error) // of the agreed file at a path, if they are stored
	Post   func(func())                                // has the owner's goroutine run a function
	Leave  func(temp string, cause error)              // tells the owner of a temporary file that could not be removed
}

// A Receiver works on jobs until its context ends. It is safe for concurrent use.
type Receiver struct {
	Silence  time.Duration // how long an asked peer may send nothing; set it before the first use
	Received atomic.Int64  // bytes of blocks

	o     Options
	ctx   context.Context
	local *jobQueue // of jobs that have all their bytes
}

// NewReceiver returns a Receiver. Its owner runs WriteSmall, and FetchFrom for each source.
func NewReceiver(ctx context.Context, o Options) *Receiver {
	return &Receiver{Silence: silentTime, o: o, ctx: ctx, local: newJobQueue()}
}

// Close makes WriteSmall return.
func (r *Receiver) Close() { r.local.close() }

// removePartial removes a temporary file that was never whole.
func (r *Receiver) removePartial(temp string) {
	if err := r.o.Folder.Root.Remove("fetch.remove", temp); err != nil && !folder.Absent(err) {
		r.o.Post(func() { r.o.Leave(temp, err) })
	}
}

// A Job is the fetch of one file.
type Job struct {
	Path       string
	Named      string // where the peers have it
	Entry      *merkle.Entry
	Blocks     merkle.BlockList      // nil: to be asked for
	Difference *syncproto.Difference // of that list to an earlier one; nil: not told
	Count      uint64                // of its blocks; 0: not told
	Data       []byte                // its bytes, where they came along; of a small file, also once it is fetched
	Temp       string                // the file into which it goes; its name changes until the job has ended

	// Patch is set when a job has ended well with only the blocks that a patch lacks. Temp then has these
	// at their offsets, and the owner makes the patch.
	Patch *folder.Patch

	// Ended is called once, on the owner's goroutine. If err and Patch are nil, Temp is complete and checked, and disk
	// is its record.
	Ended func(disk index.Disk, err error)

	file  *os.File
	dense bool       // something else may be in the file: zeros are written, too
	long  *longFetch // nil: it is fetched with others, in a batch
}

// IsLong tells whether j is fetched block by block. j may be nil.
func (j *Job) IsLong() bool { return j != nil && j.long != nil }

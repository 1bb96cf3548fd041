// Package transfer moves contents between nodes. A Receiver gets the content of a version into a temporary file: from
// the bytes that came with its announcement, from the own disk, from what an earlier try has left, and from the Sources
// that have it. For the other side, it remembers what peers are fetching, and block lists that they may still have.
//
// It knows no tree and no lock. Its owner says what is wanted, as Jobs, and is told on its own goroutine when one has
// ended.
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
	Blocks func(path string) (merkle.BlockList, error) // of what is agreed at a path, as far as that is written down
	Post   func(func())                                // has the owner's goroutine run a function
	Leave  func(temp string, cause error)              // tells the owner of a temporary file that could not be removed
}

// A Receiver works on jobs until its context ends. It is safe for concurrent use.
type Receiver struct {
	Silence  time.Duration // for how long a peer that is asked may send nothing; not to be changed once it is in use
	Received atomic.Int64  // bytes of blocks

	o     Options
	ctx   context.Context
	local *jobQueue // of jobs that have all their bytes
}

// NewReceiver returns a Receiver. Its owner runs WriteSmall, and FetchFrom for each source.
func NewReceiver(ctx context.Context, o Options) *Receiver {
	return &Receiver{Silence: silentTime, o: o, ctx: ctx, local: newJobQueue()}
}

// Close has WriteSmall return.
func (r *Receiver) Close() { r.local.close() }

// removePartial removes a temporary file that was never whole.
func (r *Receiver) removePartial(temp string) {
	if err := r.o.Folder.Root.Remove("fetch.remove", temp); err != nil && !folder.Absent(err) {
		r.o.Post(func() { r.o.Leave(temp, err) })
	}
}

// A Job is one file to be had from peers.
type Job struct {
	Path       string
	Named      string // where the peers have it
	Entry      *merkle.Entry
	Blocks     merkle.BlockList      // nil: to be asked for
	Difference *syncproto.Difference // of that list to an earlier one; nil: not told
	Count      uint64                // of its blocks; 0: not told
	Data       []byte                // its bytes, where they came along
	Temp       string                // the file into which it goes; its name changes until the job has ended

	// Ended is called once, on the owner's goroutine. Without an error, Temp is whole and checked, and disk tells of it.
	Ended func(disk index.Disk, err error)

	file  *os.File
	dense bool       // something else may be in the file: zeros are written, too
	long  *longFetch // nil: it is fetched with others, in a batch
}

// IsLong tells whether there is a job, and one that is fetched block by block.
func (j *Job) IsLong() bool { return j != nil && j.long != nil }

// Package syncproto implements the protocol with which two nodes sync one folder, over any stream: messages, framing,
// the comparison of trees, and the transfer of blocks.
//
// A session has one control stream (Conn), on which either side may send at any time, and any number of block streams,
// on which one side requests (Fetcher) and the other replies in order (Serve). Both carry frames: the length as a
// uvarint, then a protobuf message with exactly one field, whose number is the Kind of the message inside. Unknown
// fields are skipped and unknown kinds are returned as Unknown, so that different versions of resonate can work
// together. Anything malformed ends the stream.
//
// The peer is authenticated but not trusted. Everything it sends has a size limit, and memory grows only as bytes
// really arrive. Paths are checked only for length and NULs; package safefs keeps them inside the folder.
package syncproto

import (
	"errors"
	"fmt"

	"resonate/merkle"
)

// Protocol is the protocol version that this package implements. It is sent in Hello.
const Protocol = 1

// Releases of resonate are counted from 1. Hello has the sender's, so that later ones can refuse it.
const (
	Release       = 9 // this one
	OldestRelease = 8 // the oldest that this one connects to
)

// ReleaseName returns the version by which users know a release.
func ReleaseName(release int) string { return fmt.Sprint("0.", release) }

// Limits of the protocol, in bytes unless noted otherwise.
const (
	MaxFrame    = 4 << 20         // a frame of a control stream
	maxHello    = 64 << 10        // the first frame of a control stream
	MaxPath     = 64 << 10        // a path
	maxName     = 4 << 10         // a name in a level
	MaxText     = 255             // a node's name, its software
	maxReason   = 1 << 10         // the reason in a Bye
	MaxInline   = merkle.MinBlock // the content of a file in its announcement
	maxBlocks   = 4096            // blocks listed in an announcement or in one ListReply
	maxPlaces   = 256             // levels in one frame, and levels requested at one time
	MaxPaths    = 65536           // paths in one AskEntries or AskSubtrees
	MaxAcks     = 65536           // numbers in one Ack
	maxWants    = 32              // wants in one BlockRequest
	FrameTarget = 256 << 10       // the size at which splittable messages are split

	maxBlockFrame = 1 << 20 // a frame of a block stream
	maxEdits      = 1024    // edits in one ListReply or Difference
)

// Errors that callers test for. Errors for malformed data wrap merkle.ErrFormat.
var (
	// ErrClosed is returned after Close.
	ErrClosed = errors.New("stream closed")
	// errSlow is returned when the peer does not read fast enough. The Conn is closed.
	errSlow = errors.New("peer is too slow: the send queue is full")
	// ErrGone is returned for a content that the peer no longer has at that path. A Source returns it too.
	ErrGone = errors.New("the content is no longer available")
	// ErrFailed is returned if the peer could not read a content for any other reason.
	ErrFailed = errors.New("peer could not read it")
	// ErrWrongHash is returned for data that is not what was asked for.
	ErrWrongHash = errors.New("data from peer does not match its hash")
)

// A TooLong is the error for a frame that exceeds its size limit. None of its body was read or sent.
type TooLong struct {
	Kind      Kind   // 0 if unknown
	Size, Max uint64 // bytes
}

// Error implements error.
func (e *TooLong) Error() string {
	return fmt.Sprintf("%v message of %d bytes, more than %d", e.Kind, e.Size, e.Max)
}

// malformed returns an error that wraps merkle.ErrFormat.
func malformed(format string, args ...any) error {
	return fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), merkle.ErrFormat)
}

package replica

import (
	"time"

	"resonate/internal/engine/disk/placer"
	"resonate/internal/engine/merge/mergequery"
	"resonate/internal/engine/peers/fetcher"
	"resonate/internal/engine/peers/unitorder"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// An incoming is a version of a path that is waiting to be applied.
type incoming struct {
	// What a peer has announced.
	path       string
	theirs     *merkle.Entry
	dirMTime   int64
	below      uint64    // of a directory: how many entries live below it at the peer
	edit       bool      // it is a recent edit, and no bulk work
	receivedAt time.Time // when
	from       []*peer   // the peers that have announced it, the newest last
	acks       []ack     // sent when it has been handled
	inBatch    *inBatch  // its batch; nil: none
	bundle     *inBundle // of a directory: the files that came with it, while they have no states of their own
	bundled    bool      // it is a file that came in the bundle of its directory
	further    bool      // it repeats the version of a directory, only to hold a further bundle

	order    *unitorder.Item // its place among the versions of its repository or database, or nil
	database merkle.Hash     // as announced: see unitorder.Digest

	renamed      bool // its path, or one of its batch, was moved meanwhile: see dropRenamed
	abandoned    bool // it is a deletion whose sender has gone before its new files were here
	aboveHorizon bool // when it was queued

	// Or it is this node's synced version.
	own         bool  // and the disk lacked it, or some of it
	counted     bool  // it is part of the progress
	forgottenBy *peer // and this peer deleted it long ago

	// Or it is the conflict copy of a peer's version. That peer gets it too: it may never see the conflict.
	isCopy bool

	// Its content.
	availability
	phase   phase
	want    fetcher.Want // in the table while the version is queued
	content placer.Content
	away    string // the temporary name for a file that it removes

	// If its content cannot be had.
	reported  bool      // the user was notified
	givenUp   bool      // the user has accepted that
	dependent bool      // it is given up with another version of its repository or database
	earlier   *incoming // the last version before it that a peer can supply, or nil

	// The results of earlier tries.
	alone     bool                 // it cannot be part of a group
	unmerged  bool                 // it was not merged under a lock, and is reconciled like any other version
	baseless  bool                 // a merge lacks the content of the base, or another node has locked the path
	question  *mergequery.Question // whether its authors merge it; nil: not asked
	tries     int
	noRoom    error // the disk was full
	local     int   // how often it met a change made here
	futile    futileTries
	obstacle  obstacle // of the last try
	metWriter bool     // a try has found the file open for writing
}

// A phase says what is being done for an incoming version, apart from getting its content.
type phase uint8

const (
	phaseQueued   phase = iota // nothing: it waits for its next step
	phaseCopying               // a worker copies its content beside its path
	phasePatching              // a worker patches a spare file
	phaseStaged                // it is put in place with its group
	phaseFlushing              // its intent and content are being flushed
	phaseFlushed               // they have just been, so it can be applied in this turn
)

// inProgress reports whether a version waits for work that goes on in the background.
func (in *incoming) inProgress() bool {
	return in.want.State() != fetcher.Idle || in.phase != phaseQueued && in.phase != phaseFlushed
}

// first returns the incoming version that is being worked on at a path, or nil.
func (p *pathState) first() *incoming {
	if len(p.incoming) == 0 {
		return nil
	}
	return p.incoming[0]
}

// last returns the incoming version of a path that has come last, or nil.
func (p *pathState) last() *incoming {
	if len(p.incoming) == 0 {
		return nil
	}
	return p.incoming[len(p.incoming)-1]
}

// source returns the peer that e came from, or nil if this node has made e out of the incoming version.
func (in *incoming) source(e *merkle.Entry) *peer {
	if len(in.from) == 0 || e != in.theirs || in.isCopy {
		return nil
	}
	return in.from[len(in.from)-1]
}

// announcer returns the first peer that announced an incoming version, or nil.
func (in *incoming) announcer() *peer {
	if len(in.from) == 0 {
		return in.forgottenBy
	}
	return in.from[0]
}

// announcers returns the peers that have announced a version, or by whose tree it counts as deleted.
func (in *incoming) announcers() []*peer {
	if in.forgottenBy != nil {
		return []*peer{in.forgottenBy}
	}
	return in.from
}

// missed reports whether peers have announced the version, but fetching its content has failed.
func (in *incoming) missed() bool { return len(in.from) > 0 && in.failed() && !in.content.Ready() }

// undoHasNoSource reports whether in, which may be nil, is the synced version, and the peers have repeatedly lacked its
// content. A user has overwritten it there too.
func (in *incoming) undoHasNoSource() bool {
	return in != nil && in.own && !in.content.Ready() && in.obstacle.why == reconcile.ForSource && in.tries > fetcher.AnnouncerTries
}

// An ack answers an announcement, or an operation once all that follows from it is dealt with.
type ack struct {
	to   *peer
	seq  uint64
	left *int // how many versions still share it; nil: only this one
}

// acknowledge queues the answers to the announcements of a version.
func (in *incoming) acknowledge() {
	for _, a := range in.acks {
		if a.left != nil {
			if *a.left--; *a.left > 0 {
				continue
			}
		}
		a.to.Ack(a.seq)
	}
}

// shareAcks makes acknowledgements wait for n more versions, and returns them.
func shareAcks(acks []ack, n int) []ack {
	for i := range acks {
		if acks[i].left == nil {
			acks[i].left = new(1)
		}
		*acks[i].left += n
	}
	return acks
}

func dropAcks(acks []ack, p *peer) []ack {
	kept := acks[:0]
	for _, a := range acks {
		if a.to != p {
			kept = append(kept, a)
		}
	}
	return kept
}

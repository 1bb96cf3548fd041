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

// This file declares the incoming version, which is the item of a path's queue, and the acknowledgements that peers get
// for it. backlog.go describes its life.

// An incoming is a version of a path that waits to be applied. Usually a peer has announced it. It can also be this
// node's synced version (own, forgottenBy), or a conflict copy that this node makes (isCopy).
type incoming struct {
	// What a peer has announced.
	path       string
	theirs     *merkle.Entry
	dirMTime   int64
	below      uint64    // for a directory: how many live entries the peer has below it
	edit       bool      // the version is a recent edit, and not part of bulk work
	receivedAt time.Time // when the version was queued
	from       []*peer   // the peers that have announced it, the latest last
	acks       []ack     // sent when the version has been handled
	inBatch    *inBatch  // the batch that it belongs to, or nil
	bundle     *inBundle // for a directory: the attached bundle, or nil; see backlog_bundle.go
	bundled    bool      // the version is a file from an opened bundle
	further    bool      // it repeats a directory's version only to carry one more bundle

	order    *unitorder.Item // its place among the versions of its repository or database, or nil
	database merkle.Hash     // the announced digest of its database's versions: see unitorder.Digest

	renamed      bool // its path, or another path of its batch, has been moved since: see dropRenamed
	abandoned    bool // it is a deletion or link whose sender left before the earlier new files had arrived
	aboveHorizon bool // when it was queued, not all members were known to have seen it
	counted      bool // it is included in the progress of the download

	// own is true if theirs is this node's synced version, which the disk lacks or does not match.
	own bool
	// If forgottenBy is not nil, theirs is this node's synced version, and is to be deleted. That peer deleted it so
	// long ago that it has no tombstone left to announce.
	forgottenBy *peer
	// isCopy is true for the conflict copy of a peer's version. The copy is announced to that peer too, which may never
	// see the conflict itself.
	isCopy bool

	// Its content.
	availability
	phase   phase
	want    fetcher.Want // registered with the fetcher while the version is queued
	content placer.Content
	away    string // the temporary name for the file that the version displaces

	// For a content that no peer supplies: see backlog_lost.go.
	reported  bool      // the status shows that its content is missing
	givenUp   bool      // the user has accepted the loss of its content
	dependent bool      // the version is given up because another of its repository or database was
	earlier   *incoming // the fallback: the latest earlier version that a peer can supply, or nil

	// The results of earlier attempts.
	alone     bool                 // the version must be applied by itself, and not in a group
	unmerged  bool                 // no merge under a lock is to be tried (again), so it is reconciled as usual
	baseless  bool                 // a merge lacked the content of the base, or another node has locked the path
	question  *mergequery.Question // the query whether its authors merge the conflict, or nil
	tries     int                  // how many attempts have failed
	noRoom    error                // the error of an attempt that found the disk full, or nil
	local     int                  // how many attempts have yielded to a local change
	futile    futileTries
	obstacle  obstacle // what the last attempt had to wait for
	metWriter bool     // an attempt has found the file open for writing
}

// A phase says which background work is being done for an incoming version. Its download has a separate state, in
// incoming.want.
type phase uint8

const (
	phaseQueued   phase = iota // none: the version waits for its next step
	phaseCopying               // a worker copies its content beside its path
	phasePatching              // a worker patches an older copy of the file: see receive_patch.go
	phaseStaged                // it belongs to a group, which puts it in place
	phaseFlushing              // its intent and content are being flushed to disk
	phaseFlushed               // the flush to disk has just ended, so it can be applied in this turn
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

// last returns the last version in the queue of a path, or nil.
func (p *pathState) last() *incoming {
	if len(p.incoming) == 0 {
		return nil
	}
	return p.incoming[len(p.incoming)-1]
}

// source returns the peer that need not be told of e, the entry that results from applying the version, because it
// announced e last. It returns nil if this node has derived e from the version, as by a merge or as a conflict copy.
func (in *incoming) source(e *merkle.Entry) *peer {
	if len(in.from) == 0 || e != in.theirs || in.isCopy {
		return nil
	}
	return in.from[len(in.from)-1]
}

// announcer returns the first peer that has announced the version, or whose tree has revealed the deletion. It returns
// nil if there is none.
func (in *incoming) announcer() *peer {
	if len(in.from) == 0 {
		return in.forgottenBy
	}
	return in.from[0]
}

// announcers returns the peers that have announced the version. For a deletion without a tombstone, it returns the peer
// whose tree has revealed the deletion.
func (in *incoming) announcers() []*peer {
	if in.forgottenBy != nil {
		return []*peer{in.forgottenBy}
	}
	return in.from
}

// missed reports whether a peer has announced the version, an attempt has failed, and its content is still not here.
func (in *incoming) missed() bool { return len(in.from) > 0 && in.failed() && !in.content.Ready() }

// undoHasNoSource reports whether this is a synced version that is to be restored on disk, but whose content the peers
// have repeatedly failed to supply. That happens if the file was overwritten there too. in may be nil.
func (in *incoming) undoHasNoSource() bool {
	return in != nil && in.own && !in.content.Ready() && in.obstacle.why == reconcile.ForSource && in.tries > fetcher.AnnouncerTries
}

// An ack is the acknowledgement that a peer is owed for one message. If the message has caused several versions, as a
// bundle or a recursive deletion does, they share the ack, and the last one to finish sends it.
type ack struct {
	to  *peer
	seq uint64
	// left counts the unfinished versions that share the ack. It is nil if the ack is not shared.
	left *int
}

// acknowledge queues the acks of the version for sending, except those that an unfinished version still shares.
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

// shareAcks changes acks in place so that each waits for n more versions, and returns them.
func shareAcks(acks []ack, n int) []ack {
	for i := range acks {
		if acks[i].left == nil {
			acks[i].left = new(1)
		}
		*acks[i].left += n
	}
	return acks
}

// dropAcks removes the acks that are owed to p, in place.
func dropAcks(acks []ack, p *peer) []ack {
	kept := acks[:0]
	for _, a := range acks {
		if a.to != p {
			kept = append(kept, a)
		}
	}
	return kept
}

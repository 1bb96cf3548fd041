package replica

import (
	"time"

	"resonate/internal/engine/lock/doclocks"
	"resonate/internal/engine/peers/fetcher"
	"resonate/internal/engine/peers/unitorder"
	"resonate/internal/engine/transfer"
	"resonate/merkle"
)

// The backlog owns the work that is left: the queues of incoming versions, and the search for their contents. It
// gathers the facts of a path, and answers whether the replica is busy.
//
// It may change the queues, and remove the temporary files of versions. It changes the tree and a record only to
// keep a locked document, or to give up a lost content. It changes none of the folder's files.
type backlog struct {
	*ledger

	fetcher     *fetcher.Table
	transfers   *transfer.Receiver
	parts       *transfer.PartialDownloads
	lastFull    time.Time // when a content last did not fit
	withheld    withheldFiles
	unavailable unavailableFiles

	inbox         *unitorder.Inbox
	deletionOrder deletionOrder
	lastDatabase  recordedFile // see hasDatabaseAt
	unlockedMoves doclocks.UnlockedRenames

	bundlesIn       map[*incoming]bool     // the versions that have a bundle
	bundledContents map[merkle.Hash]string // their directories, by the contents of their files; nil: not built yet
}

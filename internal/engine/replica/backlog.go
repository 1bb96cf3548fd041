package replica

import (
	"time"

	"resonate/internal/engine/lock/doclocks"
	"resonate/internal/engine/peers/fetcher"
	"resonate/internal/engine/peers/unitorder"
	"resonate/internal/engine/transfer"
	"resonate/merkle"
)

// Peers announce versions faster than this node can download and apply them, and some versions cannot be applied for
// hours. The backlog keeps them meanwhile. Each path has a queue of incoming versions, of which only the first is
// worked on. A version goes through these steps:
//
//   1. It is queued (backlog_queue.go). It replaces an older version at the end of the queue whose work has not begun.
//   2. The backlog gathers the facts of the path (backlog_facts.go), and reconcile.Next chooses a step, which the
//      receiver carries out (receive_advance.go). The usual steps are a fetch, and then putting the file in place.
//   3. If the version cannot go on, it records an obstacle (backlog_obstacle.go). It returns to step 2 when its path is
//      resumed, by a timer or by the event that it waits for.
//   4. It is acknowledged to the peers that announced it, and leaves the queue (receive.go).
//
// The queues are only in memory. That is safe because a peer's version enters this node's tree only when it is applied.
// Until then, a later comparison with the peer's tree finds it again.
//
// Versions of different paths are independent, except that deletions and links wait for earlier new files
// (backlog_deletions.go), and the files of a repository or database keep an order (backlog_unit.go). backlog_sources.go
// tells what happens when no peer supplies a content.

// The backlog owns the queues of incoming versions, and the search for their contents. It gathers the facts of a path,
// and answers whether the replica has work left.
//
// It may change the queues, and remove the temporary files of versions. It changes the tree or a record only to defend
// a locked file (backlog_documents.go), or to give up a lost content (backlog_lost.go). It changes none of the folder's
// files.
type backlog struct {
	*ledger

	fetcher   *fetcher.Table
	transfers *transfer.Receiver
	parts     *transfer.PartialDownloads
	// lastFull is when a version last failed because the disk was full.
	lastFull    time.Time
	withheld    withheldFiles
	unavailable unavailableFiles

	inbox         *unitorder.Inbox
	deletionOrder deletionOrder
	lastDatabase  recordedFile // see hasDatabaseAt
	unlockedMoves doclocks.UnlockedRenames

	bundlesIn map[*incoming]bool // the versions that have a bundle
	// bundledContents maps the content of each file in those bundles to its directory. It is nil until it is needed.
	bundledContents map[merkle.Hash]string
}

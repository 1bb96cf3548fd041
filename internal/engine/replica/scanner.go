package replica

import (
	"sync/atomic"
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/disk/dirtyranges"
	"resonate/internal/engine/disk/reader"
	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/catalog"
)

// The scanner finds what has changed on disk: scan_path.go explains how. It owns the handling of events, the walks over
// the folder and the readers, and it reads the ignore rules.
//
// It may change records and pending changes, and leave marks. It changes neither the tree nor the folder's files. A
// layout test checks that, because the ledger offers both to all parts.
type scanner struct {
	*ledger
	mountView *mountView
	backlog   *backlog

	// onFirstScanListed is approvals.triageFound. Like the ledger's two hooks, it calls a higher part directly: the
	// first scan's changes must be judged before that scan counts as ended, which changes the rules for holds.
	onFirstScanListed func()

	// Events.
	evidence changecheck.Tracker
	reports  int                   // the number of batches of events so far
	reported session.RecentChanges // recently changed files, to tell a user's edit from bulk work
	// renamedHere is called when a path that a user has locked was renamed. OnRename sets it.
	renamedHere func(from, to string)

	// Walks.
	scans        int // the number of running walks: 0 or 1
	scansEnded   int
	rescan       map[string]bool     // the directories that are scanned next
	inodeSearch  catalog.InodeSearch // finds records by inode; reset when no walk is left
	interrupted  bool                // the last run did not exit cleanly
	firstListed  atomic.Int64        // when the first scan began to list, in nanoseconds since 1970
	scanTook     atomic.Int64        // the duration of the last walk other than the first
	lastScan     time.Time           // when the last walk of the whole folder ended
	lastScanTook time.Duration

	// Reads.
	readers      *reader.Pool
	spans        dirtyranges.Tracker
	unfinished   unfinishedFiles
	replacedDirs []replacedDir // the directories that were recently replaced by others
	// laterDirs has the directories that a user has put in the place of synced ones, until their creation is published.
	laterDirs []string
	eventLane dirQueue // the new directories that events have reported
	scanLane  dirQueue // the new directories that walks have listed
	// adoptLane has the directories from scanLane that a peer has announced too, and that are therefore read sooner.
	adoptLane dirQueue
}

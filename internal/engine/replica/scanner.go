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

// The scanner finds what has changed on disk. It owns the handling of events, the walks over the folder and the
// readers, and it reads the ignore rules.
//
// It may change records and pending changes, and leave marks. It changes neither the tree nor the folder's files: a
// layout test checks that, because the ledger offers both to all parts.
type scanner struct {
	*ledger
	mountView *mountView
	backlog   *backlog

	// The third call that leads upward, to approvals.triageFound. The rules for holds change when the first scan ends.
	onFirstScanListed func()

	// Events.
	evidence    changecheck.Tracker
	reports     int                   // how often the watcher has reported something
	reported    session.RecentChanges // the files that events have reported, which tell an edit from bulk work
	renamedHere func(from, to string) // see OnRename

	// Walks.
	scans        int // under way
	scansEnded   int
	rescan       map[string]bool     // the directories that are scanned next
	inodeSearch  catalog.InodeSearch // of the scans that are under way or queued
	interrupted  bool                // the last run did not exit cleanly
	firstListed  atomic.Int64        // when the first scan began to list, in nanoseconds since 1970
	scanTook     atomic.Int64
	lastScan     time.Time // when the whole folder was last seen
	lastScanTook time.Duration

	// Reads.
	readers      *reader.Pool
	spans        dirtyranges.Tracker
	unfinished   unfinishedFiles
	replacedDirs []replacedDir // those of the last seconds
	laterDirs    []string      // whose creations are yet to be published
	eventLane    dirQueue
	scanLane     dirQueue
	adoptLane    dirQueue // takes the directories of scanLane that a peer has announced
}

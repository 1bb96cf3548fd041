package replica

import (
	"context"
	"log/slog"
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
	"resonate/internal/files/rulefiles"
	"resonate/internal/sys/room"
	"resonate/locking/desk"
	"resonate/merkle"
	"resonate/replica/internal/core/disk/editors"
	"resonate/replica/internal/core/disk/events"
	"resonate/replica/internal/core/disk/flush"
	"resonate/replica/internal/core/disk/fsclock"
	"resonate/replica/internal/core/disk/inuse"
	"resonate/replica/internal/core/disk/metadata"
	"resonate/replica/internal/core/disk/placer"
	"resonate/replica/internal/core/disk/renames"
	"resonate/replica/internal/core/disk/shelf"
	"resonate/replica/internal/core/disk/temps"
	"resonate/replica/internal/core/disk/trash"
	"resonate/replica/internal/core/disk/unpacking"
	"resonate/replica/internal/core/disk/waiting"
	"resonate/replica/internal/core/peers/barriers"
	"resonate/replica/internal/core/peers/blockserver"
	"resonate/replica/internal/core/peers/copies"
	"resonate/replica/internal/core/peers/moves"
	"resonate/replica/internal/core/peers/newcomer"
	"resonate/replica/internal/core/peers/pause"
	"resonate/replica/internal/core/peers/progress"
	"resonate/replica/internal/core/peers/session"
	"resonate/replica/internal/core/safety/capacity"
	"resonate/replica/internal/core/safety/firstscan"
	"resonate/replica/internal/core/safety/hold"
	"resonate/replica/internal/core/safety/oldfolder"
	"resonate/replica/internal/core/safety/reread"
	"resonate/replica/internal/core/safety/undelete"
	"resonate/replica/internal/core/state/auditlog"
	"resonate/replica/internal/core/state/catalog"
	"resonate/replica/internal/core/state/contents"
	"resonate/replica/internal/core/state/hardlinks"
	"resonate/replica/internal/core/state/lineage"
	"resonate/replica/internal/core/state/loop"
	"resonate/replica/internal/core/state/problems"
	"resonate/replica/internal/history"
	"resonate/replica/internal/lock/batches"
	"resonate/replica/internal/lock/documents"
	"resonate/replica/internal/lock/permits"
	"resonate/replica/internal/lock/readonly"
	"resonate/replica/internal/lock/rollback"
	"resonate/replica/internal/merge/checkpoint"
	"resonate/replica/internal/merge/conflicts"
	"resonate/replica/internal/merge/gitsync"
	"resonate/replica/internal/merge/mergebase"
	"resonate/replica/internal/merge/splits"
	"resonate/replica/internal/mount/expected"
	"resonate/replica/internal/mount/mountlock"
	"resonate/replica/internal/subset/cache"
	"resonate/replica/internal/subset/pins"
	"resonate/replica/internal/subset/selection"
	"resonate/transfer"
	"resonate/watcher"
)

// The ledger is the lowest part. It owns what all parts know of the folder: the tree, the records, the path table and
// the problems. It may change these, and it makes new versions and announces them. It changes none of the folder's
// files, though the applier may when onNewPath calls it.
//
// Each other part embeds it, so it also has the packages that several parts use. A new field belongs here only if three
// parts need it, or the ledger's own methods do.
type ledger struct {
	// These are set by Open. Other goroutines may use them, as far as their packages allow.
	o       Options
	log     *slog.Logger
	self    merkle.NodeID
	started time.Time
	loop    *loop.Loop
	ctx     context.Context // ends with Run
	stop    context.CancelCauseFunc

	// Two of the three calls that lead upward. Neither can be left to a later part of the turn.
	onNewPath    func(path string, e *merkle.Entry) // applier.moveJournalsAlong: the next version may replace the journals
	onOwnVersion func(newVersion)                   // backlog.reviewLost: it may give a version up before the new one is announced

	// What is known of the paths.
	catalog   *catalog.Catalog
	tree      *merkle.Tree // the catalog's
	index     *index.Index
	paths     pathTable // the paths at which something is under way
	nextRetry time.Time // no path is to be retried earlier
	problems  *problems.Set
	links     *hardlinks.Index
	relinked  map[merkle.Hash]bool // IDs of hard links of which a name was recorded again since all was at rest
	contents  *contents.Index
	oldLists  transfer.OldLists
	audit     *auditlog.Writer
	worked    int // as muchWork counts, since the last rest
	waiters   int // callers of Wait

	// The disk.
	folder     *folder.Folder
	root       *beneath.Root
	nextMarker time.Time // when the marker is checked next
	watches    markerWatches
	watcher    *watcher.Watcher // set by watch: only the loop and its workers may use it
	events     *events.Source   // the watcher, for other goroutines
	ownWrites  folder.OwnWrites
	tick       fsclock.Tick // of the clock of the folder's file system
	metadata   metadata.Rules
	placer     *placer.Placer
	flusher    *flush.Flusher // nil: the folder is in memory
	temps      *temps.Manager
	room       *room.Ledger
	shelf      *shelf.Shelf
	keeper     *history.Keeper
	restorer   *history.Restorer

	// What belongs on this disk.
	rules     *folder.Rules
	ruleFiles rulefiles.Rules
	forRules  catalog.ForRules
	trash     trash.Guard
	unpacking unpacking.Waits
	selection *selection.Keeper
	cache     *cache.Cache
	pins      *pins.Set

	// Files that programs have open.
	waits   *inuse.Waits
	waiting *waiting.Store
	editors *editors.List

	// Local changes that are not published yet.
	findings  []*change // that triageFound has not seen
	renames   renames.Matcher
	goneDirs  goneDirs
	guard     burstGuard
	review    firstscan.Review
	heldUnits hold.Units
	deletions *undelete.Run

	// After a crash, a failed write or a restored backup.
	unclean     bool   // after an unclean boot, until the first scan has ended
	uncleanBoot string // the ID of that boot
	lineage     *lineage.Lineage
	reread      reread.Reader
	doubts      doubting
	backups     *oldfolder.Guard
	capacity    *capacity.Guard

	// The peers. The maps belong to sessions.
	sessions *session.Manager
	peers    map[merkle.NodeID]*peer
	members  map[merkle.NodeID]merkle.Vector // what each member says it has seen
	lazy     map[merkle.NodeID]bool          // the members that fetch files on demand
	notes    *moves.Keeper
	newcomer *newcomer.State
	barriers *barriers.Set
	blocks   *blockserver.Server
	copies   *copies.Tracker
	expected *expected.Table
	search   searchState
	received progress.Incoming // since nothing was last under way
	pause    pause.Switch

	// Locks.
	locks      *desk.Desk // nil: no change needs a lock
	permits    *permits.Manager
	mountLocks *mountlock.Manager
	own        documents.Own
	batches    *batches.List
	rollback   *rollback.Undoer
	readOnly   *readonly.Protector

	// Merges and conflicts.
	bases       *mergebase.Keeper
	conflicts   *conflicts.Resolver
	splits      *splits.List
	git         *gitsync.Guard
	checkpoints *checkpoint.Tracker
}

// at returns the state of a path: see pathTable.at.
func (ld *ledger) at(path string) *pathState { return ld.paths.at(path) }

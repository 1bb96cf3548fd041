package replica

import (
	"context"
	"log/slog"
	"time"

	"resonate/internal/engine/disk/editors"
	"resonate/internal/engine/disk/events"
	"resonate/internal/engine/disk/flush"
	"resonate/internal/engine/disk/fsclock"
	"resonate/internal/engine/disk/inuse"
	"resonate/internal/engine/disk/leakguard"
	"resonate/internal/engine/disk/metadata"
	"resonate/internal/engine/disk/placer"
	"resonate/internal/engine/disk/postponed"
	"resonate/internal/engine/disk/renames"
	"resonate/internal/engine/disk/tempfiles"
	"resonate/internal/engine/disk/unstorable"
	"resonate/internal/engine/history"
	"resonate/internal/engine/lock/doclocks"
	"resonate/internal/engine/lock/publishlock"
	"resonate/internal/engine/lock/readonly"
	"resonate/internal/engine/lock/rollback"
	"resonate/internal/engine/merge/checkpoint"
	"resonate/internal/engine/merge/conflicts"
	"resonate/internal/engine/merge/gitsync"
	"resonate/internal/engine/merge/mergebase"
	"resonate/internal/engine/merge/splitrenames"
	"resonate/internal/engine/mount/closetoopen"
	"resonate/internal/engine/mount/mountlock"
	"resonate/internal/engine/peers/barriers"
	"resonate/internal/engine/peers/blockserver"
	"resonate/internal/engine/peers/joining"
	"resonate/internal/engine/peers/moves"
	"resonate/internal/engine/peers/pause"
	"resonate/internal/engine/peers/progress"
	"resonate/internal/engine/peers/replication"
	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/safety/backupguard"
	"resonate/internal/engine/safety/burstundo"
	"resonate/internal/engine/safety/capacity"
	"resonate/internal/engine/safety/ctimecheck"
	"resonate/internal/engine/safety/firstscan"
	"resonate/internal/engine/safety/hold"
	"resonate/internal/engine/safety/reread"
	"resonate/internal/engine/safety/wipeguard"
	"resonate/internal/engine/state/auditlog"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/contents"
	"resonate/internal/engine/state/hardlinks"
	"resonate/internal/engine/state/loop"
	"resonate/internal/engine/state/lostversions"
	"resonate/internal/engine/state/problems"
	"resonate/internal/engine/subset/cache"
	"resonate/internal/engine/subset/pins"
	"resonate/internal/engine/subset/selection"
	"resonate/internal/engine/transfer"
	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
	"resonate/internal/folder/index"
	"resonate/locking/lockservice"
	"resonate/merkle"
	"resonate/pkg/fs/diskspace"
	"resonate/pkg/fs/safefs"
	"resonate/watcher"
)

// The ledger is the lowest part. It owns what all parts know of the folder: the tree, the records, the path table and
// the problems. It may change these, and it makes new versions and announces them. It changes none of the folder's
// files, though the applier may when onNewPath calls it.
//
// Three things describe a path. Its entry in the tree is the synced version (ledger_tree.go). Its record is the file
// that this node last saw or left on the disk (ledger_records.go). Its state in the path table is the work in progress,
// and exists only while there is some (ledger_pathtable.go). A file that differs from its record is a local change
// (ledger_change.go), and publishing that makes a new version (ledger_versions.go).
//
// Each other part embeds the ledger, so it also has the packages that several parts use. A new field belongs here only
// if three parts need it, or the ledger's own methods do.
type ledger struct {
	// These are set by Open. Other goroutines may use them, as far as their packages allow.
	o       Options
	log     *slog.Logger
	self    merkle.NodeID
	started time.Time
	loop    *loop.Loop
	ctx     context.Context // ends with Run
	stop    context.CancelCauseFunc

	// These two hooks call higher parts directly, because their work cannot wait for a later stage of the turn.
	//
	// onNewPath is applier.moveJournalsAlong. It runs when a path without a live entry gets a version, because the very
	// next version may replace the journals.
	onNewPath func(path string, e *merkle.Entry)
	// onOwnVersion is backlog.reviewLost. It runs for each version that this node makes, and may have to give up a
	// version whose content is lost before the new one is announced.
	onOwnVersion func(newVersion)

	// What is known of the paths.
	catalog   *catalog.Catalog
	tree      *merkle.Tree // the catalog's
	index     *index.Index
	paths     pathTable // the work in progress at each path
	nextRetry time.Time // the earliest time at which an incoming version may be due for a retry
	problems  *problems.Set
	links     *hardlinks.Index
	relinked  map[merkle.Hash]bool // hard-link IDs with a newly recorded name, to be checked when the replica is idle
	contents  *contents.Index
	oldLists  transfer.OldLists
	audit     *auditlog.Writer
	worked    int // records loaded, changed, compared or dropped since freeMemory last ran
	waiters   int // the number of callers of Wait

	sharedMemory sharedMemoryEntries

	// The disk.
	folder       *folder.Folder
	history      *historydir.History
	root         *safefs.Root
	nextMarker   time.Time // when the marker is checked next
	watches      markerWatches
	watcher      *watcher.Watcher // set by watch: only the loop and its workers may use it
	events       *events.Source   // the watcher, for other goroutines
	ownWrites    folder.OwnWrites
	tick         fsclock.Tick // of the clock of the folder's file system
	metadata     metadata.Rules
	placer       *placer.Placer
	flusher      *flush.Flusher // nil: the folder is in memory
	temps        *tempfiles.Manager
	reservations *diskspace.Reservations
	unstorable   *unstorable.Store
	pruner       *history.Pruner
	restorer     *history.Restorer

	// What belongs on this disk.
	rules      *folder.Rules
	forRules   catalog.ForRules
	withdrawer withdrawer
	trash      leakguard.Guard
	unpacking  leakguard.UnpackWaits
	selection  *selection.Manager
	cache      *cache.Cache
	pins       *pins.Set

	// Files that programs have open.
	waits     *inuse.Waits
	waiting   *postponed.Store
	editors   *editors.List
	displaced *inuse.Displaced

	// Local changes that are not published yet.
	findings  []*change // newly found changes that approvals has not checked yet
	renames   renames.Matcher
	goneDirs  goneDirs
	guard     burstGuard
	review    firstscan.Review
	heldUnits hold.Units
	deletions *wipeguard.Run
	sent      *burstundo.Worker // undoes the published part of a reverted burst

	// After a crash, a failed write or a restored backup.
	unclean      bool   // the machine may have lost power, and the first scan has not ended
	uncleanBoot  string // the boot ID that is saved in the index while unclean is true
	lostVersions *lostversions.Tracker
	reread       reread.Reader
	rereads      rereadState
	backups      *backupguard.Guard
	capacity     *capacity.Guard
	ctimeCheck   ctimecheck.Guard

	// The peers. The maps belong to sessions.
	sessions    *session.Manager
	peers       map[merkle.NodeID]*peer
	members     map[merkle.NodeID]merkle.Vector // what each member says it has seen
	lazy        map[merkle.NodeID]bool          // the members that fetch files on demand
	notes       *moves.Manager
	newcomer    *joining.State
	barriers    *barriers.Set
	blocks      *blockserver.Server
	replication *replication.Tracker
	closeToOpen *closetoopen.Table
	search      searchState
	received    progress.Incoming // the progress of the downloads since the node was last idle
	pause       pause.Switch

	// Locks.
	locks        *lockservice.Service // nil: no change needs a lock
	publishLocks *publishlock.Manager
	mountLocks   *mountlock.Manager
	own          doclocks.LocalLocks
	batches      *rollback.Batches
	rollback     *rollback.Undoer
	readOnly     *readonly.Protector

	// Merges and conflicts.
	bases       *mergebase.Manager
	conflicts   *conflicts.Resolver
	splits      *splitrenames.List
	git         *gitsync.Guard
	checkpoints *checkpoint.Tracker
}

// at returns the state of a path in the path table: see pathTable.at.
func (ld *ledger) at(path string) *pathState { return ld.paths.at(path) }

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
	findings  []*change // that triageFound has not seen
	renames   renames.Matcher
	goneDirs  goneDirs
	guard     burstGuard
	review    firstscan.Review
	heldUnits hold.Units
	deletions *wipeguard.Run
	sent      *burstundo.Worker // of a burst

	// After a crash, a failed write or a restored backup.
	unclean      bool   // after an unclean boot, until the first scan has ended
	uncleanBoot  string // the ID of that boot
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
	received    progress.Incoming // since nothing was last under way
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

// at returns the state of a path: see pathTable.at.
func (ld *ledger) at(path string) *pathState { return ld.paths.at(path) }

package backupguard

import (
	"cmp"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/lostversions"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file has the Guard, which holds the current mismatch and advances the generation. generation.go describes the
// whole.

// Config has the dependencies of a Guard.
type Config struct {
	SendOnly     bool
	Lazy         bool
	Folder       *folder.Folder
	Index        *index.Index
	Catalog      *catalog.Catalog
	Sessions     *session.Manager
	LostVersions *lostversions.Tracker
	Idle         func() bool // reports that nothing is being scanned, waits to be published, or is held
	Log          *slog.Logger
}

// A Guard detects restored backups for one replica. Only the replica's loop may call its methods, except Advance.
type Guard struct {
	Config
	Mismatch index.Mismatch // the detected restore; the replica resets it when all differences are settled

	live
	withdrawn map[string]bool // the paths whose deletions were a part of moving the folder away
	synced    int64           // when a peer last had all changes of this node
	written   atomic.Uint64   // the commit count that the folder had at the start, or was given since

	// unsynced is the time of the last commit of the index with changes, or 0 once the folder's generation file says
	// that a peer has them. The goroutine that commits owns it.
	unsynced int64
}

const oldFolderWarning = "the folder is older than its state: was it restored from a backup? Newer versions are fetched, " +
	"and unclear differences are held"

// New returns a Guard that continues what the last run, which saved meta, had not finished.
func New(c Config, meta index.Meta) *Guard {
	return &Guard{Config: c, Mismatch: meta.Mismatch, synced: meta.Synced}
}

// Detect checks at the start, after recovery, whether the folder or the state was restored from a backup. It commits
// the result to the index before it overwrites the count of commits in the folder (the generation), which is the only
// evidence. meta is what the last run has saved, and current returns what this one would save.
func (g *Guard) Detect(meta index.Meta, unclean bool, current func() *index.Meta) error {
	number := g.Assess(meta, unclean, g.Sessions.SeenByMembers())
	g.written.Store(number)
	if g.Mismatch == meta.Mismatch && number == meta.Generation && number != 0 {
		return nil
	}
	now := current()
	now.Generation = max(number, meta.Generation, 1) // so that even the earliest backup has a generation
	if err := g.Index.Commit(nil, now); err != nil {
		return err
	}
	if number < now.Generation {
		g.write(now.Generation, now)
	}
	return nil
}

// Assess is the part of Detect that only reads: it sets Mismatch and LostVersions, and returns the folder's generation.
// members has what each other member has seen. It uses neither Index nor Sessions.
func (g *Guard) Assess(meta index.Meta, unclean bool, members map[merkle.NodeID]merkle.Vector) (generation uint64) {
	if !g.Folder.NewNode {
		g.loadWithdrawn()
		g.LostVersions.Restarted(g.Catalog.Seen().Of(g.Folder.Marker.Node), meta, members)
	}
	found, number := detect(startState{Folder: g.Folder, Meta: meta, Unclean: unclean})
	switch {
	case found.Kind == 0:
	case len(members) == 0 && found.Kind != index.Together: // without peers, nobody has anything newer
	case found.Kind == index.OldState && g.SendOnly && !g.Lazy: // a send-only node trusts its folder
	case found.Kind == index.NewDisk, found.Kind == index.Together:
		g.Mismatch = cmp.Or(g.Mismatch, found)
	case found.Kind == index.OldState:
		g.Mismatch = found
		g.Log.Warn("the state is older than the folder: was it restored from a backup? Files are compared with a peer's before they are sent")
	default:
		g.Mismatch = found
		g.Log.Warn(oldFolderWarning, "generation", number, "expected", meta.Generation)
	}
	return number
}

// NoteSynced records the current time as the last one at which a peer had all changes of this node, if that is true
// now.
func (g *Guard) NoteSynced() {
	for _, p := range g.Sessions.Peers() {
		if p.WasEqual && !p.SendOnly && p.Idle() {
			if g.Idle() {
				g.synced = time.Now().UnixNano()
			}
			return
		}
	}
}

// Save adds to meta what the next run has to know.
func (g *Guard) Save(meta *index.Meta) {
	g.NoteSynced()
	meta.Generation, meta.Synced, meta.Mismatch = g.Index.Meta().Generation, g.synced, g.Mismatch
}

// Advance increments the count of commits (the generation) in the folder and in meta, before a commit of the index. It
// does so if the commit has changes, if a peer has received the earlier changes since the last write, or if the count
// from a restored backup can now be replaced. It runs on a worker.
func (g *Guard) Advance(meta *index.Meta, changes bool) {
	if changes {
		g.unsynced = meta.Written
	}
	caughtUp := g.unsynced != 0 && meta.Synced >= g.unsynced
	may, due := g.mayOverwrite(meta)
	if may && (changes || caughtUp || due) && g.write(meta.Generation+1, meta) {
		meta.Generation++
		if caughtUp {
			g.unsynced = 0
		}
	}
}

func (g *Guard) write(number uint64, meta *index.Meta) bool {
	err := writeGenerationNow(g.Folder.Root, number, meta.Synced)
	if err != nil {
		g.Log.Debug("cannot save the folder's generation", "cause", err)
		return false
	}
	g.written.Store(number)
	return true
}

// End forgets the detected restore of a backup.
func (g *Guard) End() { g.Mismatch = index.Mismatch{} }

// views returns what this node and p have seen.
func (g *Guard) views(p *session.Peer) reconcile.Views {
	m := reconcile.Views{Seen: g.Catalog.Seen(), PeerSeen: p.Seen, Horizon: g.Catalog.Horizon(), PeerLazy: g.Sessions.LazyMembers()[p.ID]}
	m.Reported = p.Reported(g.Folder.Marker.Node)
	return m
}

// MayBeOutdated reports whether mine comes from an old backup of this node (see reconcile.Views.Outdated). If p
// downloads files only on demand, that is not certain.
func (g *Guard) MayBeOutdated(p *session.Peer, path string, mine *merkle.Entry) bool {
	views := g.views(p)
	views.PeerLazy = false
	return !g.LostVersions.Unsent(mine) && views.Outdated(path, mine)
}

// ResolvedBefore reports whether the conflict between mine and theirs was already resolved before this node was
// restored. from are the peers that have announced theirs.
func (g *Guard) ResolvedBefore(path string, mine, theirs *merkle.Entry, from []*session.Peer) bool {
	return mine.Live() && !g.LostVersions.Unsent(mine) &&
		slices.ContainsFunc(from, func(p *session.Peer) bool { return g.views(p).Resolved(path, mine, theirs) })
}

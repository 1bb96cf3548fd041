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

// A Guard belongs to a replica's loop, except for Advance.
type Guard struct {
	Config
	Mismatch index.Mismatch // between the folder and the state; the replica resets it when all differences are settled

	live
	withdrawn map[string]bool // see SaveWithdrawn
	synced    int64           // when a peer last had all changes of this node
	written   atomic.Uint64   // the generation that the folder had at the start, or that was written since

	// unsynced is the time of the last commit with changes, or 0 once the folder's generation says that a peer has
	// them. The goroutine that commits owns it.
	unsynced int64
}

const oldFolderWarning = "the folder is older than its state: was it restored from a backup? Newer versions are fetched, " +
	"and unclear differences are held"

// New returns a Guard that continues what the last run, which saved meta, had not finished.
func New(c Config, meta index.Meta) *Guard {
	return &Guard{Config: c, Mismatch: meta.Mismatch, synced: meta.Synced}
}

// Detect compares the folder with the recovered records. It commits the result before it overwrites the evidence.
// meta is what the last run has saved, and current returns what this one would save.
func (g *Guard) Detect(meta index.Meta, unclean bool, current func() *index.Meta) error {
	number := g.Assess(meta, unclean, g.Sessions.SeenByMembers())
	g.written.Store(number)
	if g.Mismatch == meta.Mismatch && number == meta.Generation && number != 0 {
		return nil
	}
	now := current()
	now.Generation = max(number, meta.Generation, 1) // so that the earliest backup has one, too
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
	case found.Kind == index.OldState && g.SendOnly && !g.Lazy: // its folder counts, unless that lacks evicted files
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

// NoteSynced records the time if a peer has all changes of this node.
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

// Advance gives the folder and meta the next generation before a group is committed, if that has changes, or if a peer
// has got those of earlier groups since. It runs on a worker.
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

// End ends the mismatch.
func (g *Guard) End() { g.Mismatch = index.Mismatch{} }

// views returns what this node and p have seen.
func (g *Guard) views(p *session.Peer) reconcile.Views {
	m := reconcile.Views{Seen: g.Catalog.Seen(), PeerSeen: p.Seen, Horizon: g.Catalog.Horizon(), PeerLazy: g.Sessions.LazyMembers()[p.ID]}
	m.Reported = p.Reported(g.Folder.Marker.Node)
	return m
}

// MayBeOutdated reports whether mine comes from an old copy of this node (see reconcile.Views.Outdated). If p is lazy,
// that is not certain.
func (g *Guard) MayBeOutdated(p *session.Peer, path string, mine *merkle.Entry) bool {
	views := g.views(p)
	views.PeerLazy = false
	return !g.LostVersions.Unsent(mine) && views.Outdated(path, mine)
}

// ResolvedBefore reports whether the conflict between mine and theirs, which some peers have announced, was resolved
// before this node was restored.
func (g *Guard) ResolvedBefore(path string, mine, theirs *merkle.Entry, from []*session.Peer) bool {
	return mine.Live() && !g.LostVersions.Unsent(mine) &&
		slices.ContainsFunc(from, func(p *session.Peer) bool { return g.views(p).Resolved(path, mine, theirs) })
}

// Package dryscan works out what a scan of a folder would publish and hold, for a dry run. It only reads: it creates no
// node, takes no lock on the folder, and changes no file.
//
// It loads the folder's state into a catalog of its own, and asks the packages that a replica asks: backupguard whether
// the folder is an old copy, metadata what this disk keeps, triage whether a change is held, and reconcile whether
// changes are a burst, and which versions they become.
package dryscan

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"resonate/internal/engine/disk/fsclock"
	"resonate/internal/engine/disk/leakguard"
	"resonate/internal/engine/disk/metadata"
	"resonate/internal/engine/inspect/dryrun"
	"resonate/internal/engine/merge/gitsync"
	"resonate/internal/engine/merge/mergebase"
	"resonate/internal/engine/safety/backupguard"
	"resonate/internal/engine/safety/capacity"
	"resonate/internal/engine/safety/ctimecheck"
	"resonate/internal/engine/safety/hold"
	"resonate/internal/engine/safety/triage"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/lostversions"
	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
	"resonate/internal/folder/index"
	"resonate/internal/folder/migrate"
	"resonate/internal/folder/samefile"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// Config has the folder, and the settings of its node.
type Config struct {
	Folder  *folder.Folder // from folder.Peek
	Exclude []string       // as passed to folder.Peek
	Name    string
	Mode    string // as control.Status.Mode
	ForPeer bool   // the listing leaves this machine, so it names no ignored path that is not in the tree

	ReceiveOnly, SendOnly, Lazy, KeepOwner bool
	Policy                                 reconcile.Policy
	Burst                                  reconcile.Burst
}

// A Scan is one dry scan. Give it the folder's state with Load and Resume, or with one of the From methods. Then call
// List.
type Scan struct {
	Config
	catalog        *catalog.Catalog
	tree           *merkle.Tree
	trash          leakguard.Guard
	meta           index.Meta
	tick           fsclock.Tick
	rules          triage.Rules
	bases          *mergebase.Manager
	indexes        gitsync.Indexes
	inMemory       map[merkle.Hash][]byte // merge bases that a running node has not stored yet
	held           map[string]hold.Hold   // as stored
	holds          map[string]*change     // the changes that this scan holds
	first, unclean bool                   // it is the first scan of a run; after a loss of power
	notes          []string
	unfinished     [][]byte // as in dryrun.Node

	by      reconcile.Author
	items   []*dryrun.Item
	changes []*change
	reused  []string              // the recorded directories whose names something else has taken
	names   map[samefile.Key]bool // the files on disk that may have been moved, and whether their names are new
	moves   *reconcile.MoveNotes  // those in the tree
	buf     []byte
}

// New returns the scan of a folder without state.
func New(c Config) *Scan {
	s := &Scan{
		Config: c, held: make(map[string]hold.Hold), holds: make(map[string]*change),
		names: make(map[samefile.Key]bool), inMemory: make(map[merkle.Hash][]byte),
	}
	s.catalog = catalog.New(catalog.Options{
		Self: c.Folder.Marker.Node, Root: c.Folder.Root, Rules: c.Folder.Rules, Lazy: c.Lazy,
		LeftBehind: func(dir string) bool { return s.catalog.LastDisk(dir).Kind == merkle.Dir && !s.tree.Get(dir).Live() },
	})
	s.trash = leakguard.Guard{Rules: s.Folder.Rules, Catalog: s.catalog, Arriving: func(string) bool { return false }}
	s.tree, s.indexes.Folder = &s.catalog.Tree, c.Folder
	s.bases = mergebase.New(false, c.Folder, historydir.New(c.Folder, discard), s.catalog, nil, nil, discard)
	if info, err := c.Folder.Root.Info(); err == nil {
		s.tick = fsclock.Guess(info.CTime)
	}
	s.use(index.Meta{})
	return s
}

var discard = slog.New(slog.DiscardHandler)

// use sets the state of the folder as a whole.
func (s *Scan) use(meta index.Meta) {
	s.meta = meta
	s.catalog.AddSeen(meta.Seen)
	s.catalog.SetHorizon(meta.Horizon)
	s.catalog.Stamps.Above(meta.Reserved)
	s.rules = triage.Rules{
		ReceiveOnly: s.ReceiveOnly, Burst: s.Burst, Catalog: s.catalog,
		Capacity: capacity.Load(s.Folder.State, s.Folder.Root),
		Units:    &hold.Units{Folder: s.Folder, Tree: s.tree, At: s.heldAt, Any: func() bool { return len(s.holds) > 0 }},
		Metadata: &metadata.Rules{Folder: s.Folder, Catalog: s.catalog, Tick: &s.tick, KeepOwner: s.KeepOwner},
		Backups: backupguard.New(backupguard.Config{
			SendOnly: s.SendOnly, Lazy: s.Lazy, Folder: s.Folder, Catalog: s.catalog, Log: discard,
			LostVersions: lostversions.New(s.Folder.Marker.Node, s.Folder.Root, discard, meta.Crash),
		}, meta),
	}
	s.rules.CtimeCheck = &ctimecheck.Guard{
		Lstat: s.Folder.Root.Lstat, Recorded: s.catalog.CurrentDisk, Scanned: meta.Scanned,
		Crash:   func() *index.Crash { return s.rules.Backups.LostVersions.Saved() },
		Trusted: func() bool { return s.Folder.Volume.StableIDs() && !s.tick.IsCoarse() && !s.Folder.Portable },
	}
}

// Load adds the stored form of a path.
func (s *Scan) Load(path string, rec index.Record) {
	if h := hold.Stored(rec); h.Reason != 0 {
		s.held[path] = h
	}
	s.catalog.Load(path, rec)
}

// KeepText adds a merge base that is not in the store. text may be nil.
func (s *Scan) KeepText(content merkle.Hash, text []byte) {
	if text != nil {
		s.inMemory[content] = text
	}
}

// Resume continues from the state of a running node, which has judged its folder at its start.
func (s *Scan) Resume(meta index.Meta, l *lostversions.Tracker, tick fsclock.Tick) {
	s.use(meta)
	s.rules.Backups.LostVersions, s.tick = l, tick
}

// Note adds a reason why the pass may differ from the listing.
func (s *Scan) Note(text string) { s.notes = append(s.notes, text) }

// FromIndex reads the state of a node that does not run, and judges the folder as its next start would. boot is the ID
// of the machine's boot.
func (s *Scan) FromIndex(ctx context.Context, boot string) error {
	if s.Folder.NewNode {
		return nil
	}
	x, err := index.OpenReadOnly(s.Folder.IndexPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer x.Close()
	meta, err := migrate.Load(x, func(path string, rec index.Record) error { s.Load(path, rec); return ctx.Err() })
	if err != nil {
		return err
	}
	s.use(meta)
	unclean := lostversions.Unclean(meta, boot)
	if unclean && s.Folder.Marker.Folder.Shared {
		s.rules.Backups.LostVersions.Crashed(meta, max(s.catalog.Stamps.Last(), now()))
		s.catalog.Stamps.Above(now())
	}
	if !meta.Clean {
		s.Note("resonate did not exit cleanly; the sync first recovers its last changes, which this list may lack")
		if err := s.findUnfinished(); err != nil {
			return err
		}
	}
	members := make(map[merkle.NodeID]merkle.Vector)
	for _, k := range meta.Members {
		members[k.Node] = k.Seen
	}
	s.dropUnheard(members)
	s.first, s.unclean = true, unclean
	s.rules.Backups.Assess(meta, unclean, members)
	return nil
}

// maxUnfinished limits the unfinished paths, in bytes, so that the header fits into a line of a listing.
const maxUnfinished = 128 << 10

// findUnfinished notes the paths for which the last run has logged a change that the index lacks.
func (s *Scan) findUnfinished() error {
	intents, err := index.ReadIntents(filepath.Join(s.Folder.State, "intents"))
	size := 0
	for _, i := range intents {
		e := i.Entry
		if i.Known != nil {
			e = i.Known.Entry
		}
		if e == nil && i.From == "" || e != nil && merkle.SameEntry(e, s.tree.Get(i.Path)) {
			continue
		}
		for _, path := range []string{i.Path, i.From} {
			if size += len(path); path != "" && size <= maxUnfinished && !s.Folder.Rules.Ignored(path, e.IsDir()) {
				s.unfinished = append(s.unfinished, []byte(path))
			}
		}
	}
	return err
}

// dropUnheard takes out of the tree what the node would withdraw at its start.
func (s *Scan) dropUnheard(members map[merkle.NodeID]merkle.Vector) {
	var shown merkle.Stamp
	if len(members) > 0 {
		shown = s.catalog.Stamps.Last()
	}
	s.catalog.LoadLifetimes(s.Folder.State)
	heard := lostversions.LoadSentLimit(s.Folder.State, shown).Heard(s.Folder.Marker.Node, members)
	for _, path := range s.catalog.Withdrawable([]string{""}, heard, reconcile.NotesOf(s.tree)) {
		s.catalog.PutEntry(path, nil)
		s.catalog.SetRecord(path, nil)
	}
}

func now() merkle.Stamp { return merkle.Stamp(time.Now().UnixMicro()) }

// List scans the folder. It reads the directories and the changed files at once, and new files and texts when they are
// needed. The folder must stay open until then.
func (s *Scan) List(ctx context.Context) (dryrun.Listing, error) {
	s.by = s.rules.Backups.LostVersions.Author(max(s.catalog.Stamps.Last()+1, now()), s.catalog.Horizon())
	if s.Folder.NewNode {
		rand.Read(s.by.Node[:])
	}
	_ = s.bases.Store.OpenReadOnly() // without it, only the history has bases
	root, err := s.Folder.Root.StatDir(".")
	if err != nil {
		return dryrun.Listing{}, fmt.Errorf("list %s: %w", s.Folder.Root.Name(), err)
	}
	s.moves = reconcile.NotesOf(s.tree)
	first := s.by.Stamp
	for again := true; again; again = s.enterMoves() {
		s.items, s.changes, s.reused = nil, nil, nil
		clear(s.holds)
		clear(s.names)
		if err := s.directory(ctx, walkedPath{}, root); err != nil {
			return dryrun.Listing{}, err
		}
	}
	s.publish(ctx)
	s.finishNotes(first)
	return dryrun.Listing{Header: s.header(root), Items: func(yield func(dryrun.Item, error) bool) {
		for _, it := range s.items {
			if s.ForPeer && it.Ignored && it.Entry == nil {
				continue
			}
			if err := ctx.Err(); !yield(s.finished(*it), err) || err != nil {
				return
			}
		}
	}}, nil
}

// header describes the folder, whose root has the given entries.
func (s *Scan) header(root []safefs.Stat) dryrun.Header {
	h := dryrun.Header{Name: s.Name, Mode: s.Mode, Notes: s.notes, Node: &dryrun.Node{
		ID: s.by.Node, Stamp: s.by.Stamp, Lost: s.rules.Backups.LostVersions.LostUpTo(), Policy: s.Policy, Lazy: s.Lazy, Folds: s.foldsNames(root),
		Seen: dryrun.Vector(s.meta.Seen), Horizon: dryrun.Vector(s.meta.Horizon), Members: make(map[string]dryrun.Vector),
		GitSeen: make(map[string]dryrun.Vector), Moves: true, Unfinished: s.unfinished,
		Patterns:  []byte(strings.Join(slices.Concat(s.Folder.Rules.OwnPatterns(), s.Exclude), "\n")),
		Selection: dryrun.MarksOf(s.Folder.Rules.Selection()),
	}}
	for _, dir := range s.Folder.Rules.Freeing() {
		if s.Folder.DiskAt(dir).Kind == merkle.Dir {
			h.Notes = append(h.Notes, dir+" is not selected, so the sync may also free its space")
		}
	}
	for _, k := range s.meta.Members {
		h.Node.Members[k.Node.String()] = dryrun.Vector(k.Seen)
		if v := gitsync.SharedWith(s.Folder, k.Node); v != nil {
			h.Node.GitSeen[k.Node.String()] = dryrun.Vector(v)
		}
	}
	if s.Folder.Marker.Folder.Shared {
		h.Folder = fmt.Sprintf("%x", s.Folder.Marker.Folder.ID)
	}
	if h.Node.Folds {
		h.Notes = append(h.Notes, "the file system may refuse further names, which only a real sync can try")
	}
	return h
}

// foldsNames reports whether a name in the root is also found in another case. The probe of a real scan has to write.
func (s *Scan) foldsNames(root []safefs.Stat) bool {
	for _, e := range root[:min(len(root), 16)] {
		other := strings.ToUpper(e.Name)
		if !slices.ContainsFunc(root, func(e safefs.Stat) bool { return e.Name == other }) {
			_, err := s.Folder.Root.Lstat(other)
			return err == nil
		}
	}
	return false
}

// finished adds to an item what follows from its entry.
func (s *Scan) finished(it dryrun.Item) dryrun.Item {
	it.Unsent = s.rules.Backups.LostVersions.Unsent(it.Entry)
	if !it.Entry.Live() || it.Entry.Kind != merkle.File || !s.Folder.Rules.MaySend(it.Path) {
		return it
	}
	if rec := s.catalog.Record(it.Path); rec != nil {
		it.Bases = slices.Concat(rec.Before(), it.Bases)
	}
	path, current := it.Path, it.Entry.Content
	it.Text = func(e *merkle.Entry) []byte {
		text, err := s.bases.ReadText(path, e.Content, e.Size)
		if err != nil && e.Content != current {
			text, err = s.bases.Text(path, e, s.inMemory[e.Content])
		}
		if err != nil {
			return nil
		}
		return text
	}
	return it
}

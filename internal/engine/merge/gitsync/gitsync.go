// Package gitsync keeps the git repositories in a folder whole while their files are synced one by one. Package gitrepo
// knows what the files mean; this one reads and writes them.
//
//   - An index that was only refreshed stays on its machine. If it is sent, a real change wins (indexes.go).
//   - A peer's deletion of objects is refused if it was made without a change of the repository (this file).
//   - A branch that one side has packed and the other has moved gets a conflict copy, and two versions of packed-refs
//     are merged ref by ref (refs.go).
//   - Those copies are decided when the repository is at rest (shadowedrefs.go), and so is whose index stays
//     (indexconflicts.go).
//   - A table that a list names stays, and two lists are joined when the user resolves them (tables.go).
//   - The entry of a linked work tree stays while that tree is on this machine (worktrees.go).
//
// All of it is published as ordinary versions, so a peer needs to know none of these rules. Waits and passes do not
// end before that (repairs.go).
//
// maintenance.go recognises git's own deletions and rewrites, which are no burst.
package gitsync

import (
	"log/slog"
	"maps"
	"slices"
	"time"

	"resonate/internal/engine/disk/placer"
	"resonate/internal/engine/disk/tempfiles"
	"resonate/internal/engine/merge/mergebase"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/pathview"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles/gitrepo"
)

// A Host is what a Guard needs of its replica.
type Host interface {
	pathview.Source
	// Unread reports whether a covered path may have a local change that is not known yet.
	Unread(covers func(string) bool) bool
	// Unsettled reports whether covered paths may be about to change, here or by peers' versions.
	Unsettled(covers func(string) bool) bool
	// Early reports whether the incoming version of a path has to wait for others of its repository.
	Early(path string) bool
	// Unsent reports whether this node has made e, and no peer is known to have got it. See
	// lostversions.Tracker.Unsent.
	Unsent(e *merkle.Entry) bool
	// UndoHeld undoes the selected deletions that wait for the user's approval.
	UndoHeld(deletes func(path string) bool)
	// Decided scans a path that was just changed. The change does not count towards a burst.
	Decided(path string)
	// Replace moves temp to path, and the old file there to the history. If that fails, it removes temp.
	Replace(temp, path string) error
}

// Config has the dependencies of a Guard.
type Config struct {
	TwoWay  bool // the node both sends and receives
	Folder  *folder.Folder
	Catalog *catalog.Catalog
	Temps   *tempfiles.Manager
	Bases   *mergebase.Manager
	Host    Host
	Log     *slog.Logger
}

// A Guard looks after the git repositories of one folder. It belongs to the replica's loop.
type Guard struct {
	Indexes Indexes

	o       Config
	placer  placer.Direct
	tree    *merkle.Tree
	indexes map[string]bool // whose synced versions may have no stored digest
	copies  map[string]bool // conflict copies of packed-refs that this node is to merge
	changed map[string]bool // git directories in which a peer has changed refs or an index
	answers map[question]answer

	hidden      []hiddenTip     // see shadowedrefs.go
	indexCopies map[string]bool // conflict copies of indexes, and whether they are to be judged: see indexconflicts.go

	repaired map[string]time.Time // by git directory: see repairs.go
	pruned   map[string]time.Time // by git directory and by entry: see worktrees.go

	origins merkle.Vector                   // of the files in the tree that name objects
	shared  map[merkle.NodeID]merkle.Vector // see shared.go
	earlier map[merkle.NodeID]merkle.Vector // origins, when the last session with a peer began
	logged  merkle.Stamp                    // this node's part of origins, at the last logOwnChanges
}

// A question is about the changes in a git directory that a sender has missed. Its answer is valid for one turn, in
// which thousands of deletions may ask it.
type question struct {
	dir          string
	author, peer merkle.NodeID
}

type answer struct{ unread, missed bool }

// New returns the Guard of a folder.
func New(o Config) *Guard {
	return &Guard{
		Indexes: Indexes{Folder: o.Folder, adopted: make(map[string]*merkle.Entry), wanted: make(map[string]bool)},
		o:       o, placer: placer.NewDirect(o.Folder, o.Temps), tree: &o.Catalog.Tree,
		indexes: make(map[string]bool), copies: make(map[string]bool), changed: make(map[string]bool),
		answers: make(map[question]answer), shared: make(map[merkle.NodeID]merkle.Vector),
		earlier: make(map[merkle.NodeID]merkle.Vector), repaired: make(map[string]time.Time), pruned: make(map[string]time.Time),
		hidden: loadHidden(o.Folder), indexCopies: make(map[string]bool),
	}
}

// Note is called with each path that enters the tree, or is loaded into it.
func (g *Guard) Note(path string) {
	f, _ := reconcile.GitFile(path)
	if !f.Role.NamesObjects() {
		return
	}
	g.noteForSides(path, f)
	if e := g.tree.Get(path); e.Live() {
		g.origins = g.origins.With(e.Version.Origin().Node, e.Version.Origin().Stamp)
	}
	switch {
	case gitrepo.RoleOf(path) == gitrepo.Index:
		g.indexes[path] = true
	case f.Role == gitrepo.PackedRefs && g.o.TwoWay:
		// Only the author of the copy merges it: several nodes could arrive at different results.
		if c, isCopy := reconcile.ParseCopy(path); isCopy && c.Node == g.o.Folder.Marker.Node.Short() {
			g.copies[path] = true
		}
	}
}

// ProcessChanges does the work that Note has found. The loop calls it in each turn.
func (g *Guard) ProcessChanges() {
	clear(g.answers)
	g.logOwnChanges()
	for path := range g.indexes {
		e := g.tree.Get(path)
		if e.Live() && g.o.Catalog.CurrentDisk(path).Kind == 0 { // it may be downloaded later
			continue
		}
		delete(g.indexes, path)
		if err := g.Indexes.store(path, e); err != nil {
			g.o.Log.Debug("cannot store the digest of a git index", "path", path, "cause", err)
		}
	}
	if len(g.changed) > 0 {
		g.undoHeldDeletions()
	}
	if len(g.copies) > 0 {
		g.mergeSettled()
	}
	g.judgeHidden()
	g.judgeSides()
}

// undoHeldDeletions fetches the objects again whose deletion is held, in repositories that a peer has changed. Once the
// user has approved, that peer could not tell that the deletion was made without its change.
func (g *Guard) undoHeldDeletions() {
	for _, dir := range slices.Sorted(maps.Keys(g.changed)) {
		if !g.o.Host.Unsettled(folder.Below(dir)) {
			delete(g.changed, dir)
		}
		g.o.Host.UndoHeld(func(path string) bool {
			f, _ := gitrepo.Locate(path)
			return f.Dir == dir && reconcile.IsGitData(path)
		})
	}
}

// BeforePut is called before a peer's version theirs is put at path. temp has its content, if that was fetched.
func (g *Guard) BeforePut(path, temp string, theirs *merkle.Entry, from reconcile.Sender) error {
	f, _ := reconcile.GitFile(path)
	if !g.o.TwoWay || !f.Role.NamesObjects() || temp == "" || theirs.Kind != merkle.File {
		return nil
	}
	if mine := g.tree.Get(path); mine == nil || mine.Version.Origin() != theirs.Version.Origin() {
		g.changed[f.Dir] = true
	}
	switch {
	case f.WorkTree != "":
	case f.Role == gitrepo.PackedRefs:
		return g.beforePacked(f.Dir, temp, theirs, g.complete(from))
	case f.Role == gitrepo.Ref:
		g.rememberValue(path, theirs)
		return g.beforeLoose(f, path, temp, theirs)
	}
	return nil
}

// mergeSettled merges the copies of packed-refs whose repositories are at rest, so that their reflogs have arrived.
func (g *Guard) mergeSettled() {
	for _, path := range slices.Sorted(maps.Keys(g.copies)) {
		if dir, _ := merkle.SplitPath(path); g.o.Host.Unsettled(folder.Below(dir)) {
			continue
		}
		if delete(g.copies, path); !g.tree.Get(path).Live() {
			continue
		}
		if err := g.MergePacked(path); err != nil {
			g.o.Log.Warn("cannot merge the packed refs of a git repository", "path", path, "cause", err, "remedy", "resonate conflicts")
		}
	}
}

// Examine returns the facts LocalState.GitUnread and LocalState.GitNeeds for a peer's version theirs.
func (g *Guard) Examine(path string, theirs *merkle.Entry, from reconcile.Sender) (unread, needs bool) {
	f, ok := reconcile.GitFile(path)
	if !ok || !g.o.TwoWay {
		return false, false
	}
	mine := g.tree.Get(path)
	deletes := reconcile.DeletesGitData(path, mine, theirs)
	switch {
	case !mine.Live() || mine.IsDir() || theirs.Live() || !theirs.Version.Vector.Covers(mine.Version.Vector):
	case g.o.Host.Early(path): // the files that name it may change first
	case f.Role == gitrepo.Table && g.isListed(path), f.Role == gitrepo.Object && g.followsPruning(f.Dir, theirs):
		g.repaired[f.Dir] = time.Now()
		return false, true
	case f.WorkTree != "" && f.Role != gitrepo.Table:
		return g.examineEntry(f, path, theirs)
	}
	if !deletes && f.Role != gitrepo.PackedRefs {
		return false, false
	}
	q := question{f.Dir, from.Author, from.Peer}
	a, known := g.answers[q]
	if !known {
		if a.unread = g.o.Host.Unread(leadsToRefs(f.Dir)); !a.unread {
			a.missed = g.missedChange(f.Dir, g.complete(from))
		}
		g.answers[q] = a
	}
	return a.unread, deletes && a.missed
}

// leadsToRefs returns a test for the paths that can name objects of the git directory dir, and for their directories.
func leadsToRefs(dir string) func(string) bool {
	roots := make([]string, len(gitrepo.RootNames))
	for i, name := range gitrepo.RootNames {
		roots[i] = merkle.Join(dir, name)
	}
	return folder.Below(roots...)
}

// missedChange reports whether the git directory dir names objects in a file that the sender has not seen.
func (g *Guard) missedChange(dir string, from reconcile.Sender) bool {
	namesObjects := func(path string) bool {
		f, _ := reconcile.GitFile(path)
		return f.Dir == dir && f.Role.NamesObjects()
	}
	for path, attrs := range g.o.Host.Paths().Changes() {
		if namesObjects(path) && g.isNewContent(path, attrs) {
			return true
		}
	}
	for name, e := range g.tree.Children(dir) {
		top := merkle.Join(dir, name)
		if from.Missed(e) && namesObjects(top) {
			return true
		}
		if !slices.Contains(gitrepo.RootNames, name) {
			continue
		}
		for path, e := range g.tree.All(top) {
			if from.Missed(e) && namesObjects(path) {
				return true
			}
		}
	}
	return false
}

// isNewContent reports whether an unpublished change gives a file another meaning than its synced version has.
func (g *Guard) isNewContent(path string, attrs *merkle.Attributes) bool {
	if attrs == nil || attrs.Kind != merkle.File {
		return false
	}
	e := g.tree.Get(path)
	return !e.Live() || e.Content != attrs.Content && !g.Indexes.IsRefresh(path, e, attrs)
}

// Read returns the content of a file in the folder, or nil if it is missing, unreadable or too large.
func (g *Guard) Read(path string) []byte { return readFile(g.o.Folder, path) }

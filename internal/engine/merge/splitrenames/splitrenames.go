// Package splitrenames lists the files and directories that a move has left under two names, and the removed names that
// a change has brought back (resurrected.go).
//
// While the note of a move is in the tree, the tree tells (reconcile.MoveNotes.Splits). A note expires soon after all
// members have seen it, so a List stores the splits of expired notes, until one name is gone or a user keeps both.
//
// A note can expire before the change has arrived that brings the old name back. Its names are then watched until
// this node has all that the members had made by then.
package splitrenames

import (
	"bytes"
	"cmp"
	"log/slog"
	"maps"
	"slices"
	"time"

	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/folder"
	"resonate/internal/folder/statefile"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

const (
	maxStored = 10000
	// checkDelay outlasts an editor's save, during which a name is gone. Most watches end within it, unsaved.
	checkDelay = time.Second
)

// Config has the dependencies of a List.
type Config struct {
	Self    merkle.NodeID
	State   string // the node's state directory
	Notes   *reconcile.MoveNotes
	Members map[merkle.NodeID]merkle.Vector // what each is known to have seen
	Catalog *catalog.Catalog
	Loop    *loop.Loop
	Log     *slog.Logger

	ReceiveOnly bool // the node publishes no notices
}

// A List belongs to a replica's loop.
type List struct {
	Config
	stored map[string][]record // by the old name
	saved  []byte
	due    time.Time     // of the next check; zero: none is needed
	seen   merkle.Vector // by this node, at the last check

	expired expiredNotes
	returnedNames
}

type record struct {
	reconcile.Split
	watched bool
	made    merkle.Vector // if watched: the last stamp of each node when the note expired
}

// New returns an empty List.
func New(c Config) *List {
	return &List{Config: c, stored: make(map[string][]record), returned: make(map[string]notice)}
}

// Load reads the splits of an earlier run. The tree must be loaded.
func (l *List) Load() error {
	r := record{made: l.made()}
	err := statefile.Splits.Scan(l.State, func() { l.store(r) }, &r.watched, &r.Source, &r.Old, &r.New, &r.Notes[0], &r.Notes[1])
	if err != nil {
		return err
	}
	l.saved = l.encode()
	l.loadReturned()
	l.Check()
	return nil
}

func (l *List) store(r record) {
	known := slices.ContainsFunc(l.stored[r.Old], func(k record) bool { return k.Split == r.Split })
	if !known && len(l.stored) < maxStored {
		l.stored[r.Old] = append(l.stored[r.Old], r)
	}
}

// drop removes the matching records of an old name, and reports whether there were any.
func (l *List) drop(old string, match func(record) bool) bool {
	before := len(l.stored[old])
	if l.stored[old] = slices.DeleteFunc(l.stored[old], match); len(l.stored[old]) == 0 {
		delete(l.stored, old)
	}
	return len(l.stored[old]) < before
}

// made returns the last stamp that each node is known to have used.
func (l *List) made() merkle.Vector {
	var made merkle.Vector
	for _, seen := range l.Members {
		made = made.Join(seen)
	}
	return made.With(l.Self, l.Catalog.Stamps.Last())
}

// hasAll reports whether the tree includes the other nodes' changes up to a vector.
func (l *List) hasAll(made merkle.Vector) bool {
	return l.Catalog.Seen().With(l.Self, made.Of(l.Self)).Covers(made)
}

// Below returns the current splits that have a name at or below top: those with two names, and then those whose New is
// empty, because it is not known.
func (l *List) Below(top string) []reconcile.Split {
	covers := folder.Below(top)
	isBelow := func(s reconcile.Split) bool { return covers(s.Old) || s.New != "" && covers(s.New) }
	list := l.renamed(func(s reconcile.Split) bool { return isBelow(s) || folder.Below(s.Old)(top) })
	return slices.DeleteFunc(l.withReturned(list, top), func(s reconcile.Split) bool { return !isBelow(s) })
}

// renamed returns the splits with two names that match, sorted.
func (l *List) renamed(match func(reconcile.Split) bool) []reconcile.Split {
	tree := &l.Catalog.Tree
	list := l.Notes.SplitsIn(tree, l.mayHaveSplit)
	for _, records := range l.stored {
		for _, r := range records {
			list = append(list, r.Split)
		}
	}
	list = slices.DeleteFunc(list, func(s reconcile.Split) bool { return !match(s) || !s.In(tree) })
	slices.SortFunc(list, func(a, b reconcile.Split) int {
		return cmp.Or(cmp.Compare(a.Old, b.Old), cmp.Compare(a.New, b.New), slices.Compare(a.Notes[:], b.Notes[:]))
	})
	return slices.Compact(list)
}

// mayHaveSplit reports whether a move has a competing move, or its old name exists and is not just waiting for its
// deletion.
func (l *List) mayHaveSplit(n *reconcile.MoveNote) bool {
	source, arrived := l.Catalog.Tree.Get(n.From), n.By.Node == l.Self || n.In(l.Catalog.Seen())
	if !source.Live() && !l.Catalog.Tree.HasLive(n.From) {
		return len(l.Notes.From(n.From)) > 1 || arrived && l.isFromMovedDirectory(n)
	}
	return arrived || source.Live() && n.SeenBy(source)
}

// isFromMovedDirectory reports whether a directory above the source of a move has moved too.
func (l *List) isFromMovedDirectory(n *reconcile.MoveNote) bool {
	parent, _ := merkle.SplitPath(n.From)
	for range l.Notes.FromAbove(parent) {
		return true
	}
	return false
}

// Expiring is called before the notes are dropped that a horizon covers.
func (l *List) Expiring(horizon merkle.Vector) {
	tree := &l.Catalog.Tree
	expires := func(n *reconcile.MoveNote) bool { return horizon.Covers(n.Entry.Version.Vector) }
	l.saveReturned()
	l.checkExpired()
	l.keepExpired(expires)
	possible := l.Notes.Splits(tree, func(n *reconcile.MoveNote) bool {
		// A move with a competing move outlasts the later ones that tell what its target is named now.
		return expires(n) || slices.ContainsFunc(slices.Collect(l.Notes.FromAbove(n.To)), expires)
	})
	if len(possible) == 0 {
		return
	}
	made := l.made()
	for _, s := range possible {
		if s.In(tree) {
			l.store(record{Split: s})
			l.due = time.Now()
		}
	}
	if !l.hasAll(made) {
		for _, s := range possible {
			l.store(record{Split: s, watched: true, made: made})
		}
	}
	l.checkLater()
}

// Entering is called before the version e of path enters the tree.
func (l *List) Entering(path string, e *merkle.Entry) {
	l.dropOvertaken(path, e)
	switch tree := &l.Catalog.Tree; {
	case reconcile.IsNotePath(path):
		if n, ok := noticeIn(e); ok {
			l.add(n)
		}
	case !e.Live():
		l.checkLater()
	case l.stored[path] != nil && !tree.Get(path).Live() && !tree.HasLive(path):
		created := e.Version.Created
		another := !created.Uncertain && created.Stamp > l.Catalog.Seen().Of(created.Node)
		usedAgain := func(r record) bool { return r.watched && (another || e.Version.Stamp > r.made.Of(e.Version.Author)) }
		if l.drop(path, usedAgain) {
			l.checkLater()
		}
	}
}

// Noted is called with each note that enters the tree.
func (l *List) Noted(n *reconcile.MoveNote) {
	for _, old := range [...]string{n.From, n.To} {
		if l.drop(old, func(r record) bool { return r.EndedBy(n) }) {
			l.due = time.Now()
		}
	}
}

func (l *List) checkLater() {
	if len(l.stored)+len(l.saved)+len(l.returned) > 0 && l.due.IsZero() {
		l.due = time.Now().Add(checkDelay)
	}
}

// CheckWhenDue calls Check when that is due.
func (l *List) CheckWhenDue(now time.Time) {
	l.checkExpired()
	if len(l.stored)+len(l.returned) > 0 && !l.seen.Equal(l.Catalog.Seen()) {
		l.checkLater()
	}
	switch {
	case l.due.IsZero():
	case now.Before(l.due):
		l.Loop.WakeIn(l.due.Sub(now))
	default:
		l.Check()
	}
}

// Check drops the splits and the watches that have ended, and saves the rest.
func (l *List) Check() {
	l.due, l.seen = time.Time{}, l.Catalog.Seen()
	for old, records := range l.stored {
		for i, r := range records {
			records[i].watched = r.watched && !l.hasAll(r.made)
		}
		l.drop(old, func(r record) bool { return !r.watched && !r.In(&l.Catalog.Tree) })
	}
	l.checkReturned()
	text := l.encode()
	if bytes.Equal(text, l.saved) {
		return
	}
	if err := statefile.Splits.Write(l.State, text); err != nil {
		l.Log.Warn("cannot save the list of split renames: after a restart, resonate conflicts may not show them", "cause", err)
		return
	}
	l.saved = text
}

func (l *List) encode() (text []byte) {
	for _, old := range slices.Sorted(maps.Keys(l.stored)) {
		for _, r := range l.stored[old] {
			text = statefile.Splits.AppendLine(text, r.watched, r.Source, r.Old, r.New, r.Notes[0], r.Notes[1])
		}
	}
	return text
}

package splitrenames

import (
	"maps"
	"slices"
	"strings"

	"resonate/internal/engine/disk/editors"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder/statefile"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/pkg/encoding/wire"
)

// A change wins against a deletion, so a removed name can return. The deletion may have been one half of a rename that
// no node has seen. So each returned name is a split, whose new name is not known.
//
// The version that results does not show that it has met a deletion. Only the node that has joined the two knows, and
// it publishes a notice.

// returnedNames is the part of a List that is about those names.
type returnedNames struct {
	returned  map[string]notice
	explained map[string]bool // those that were a part of a split with two names at the last check
	unsent    []notice
	unsaved   bool
}

// Joining is called before e, the outcome of a peer's version and the synced one, enters the tree.
func (l *List) Joining(path string, theirs, e *merkle.Entry) {
	if e == theirs || !e.Live() || e.IsDir() {
		return
	}
	changed, deletion := l.Catalog.Tree.Get(path), theirs
	if theirs.Live() {
		changed, deletion = deletion, changed
	}
	switch {
	case !changed.Live(), deletion == nil, deletion.Live(), !reconcile.Concurrent(changed, deletion):
	case changed.Version.Author == deletion.Version.Author:
	case !reconcile.Related(changed, deletion), isCreatedSince(changed, deletion.Version.Vector): // another file
	case l.isInNewDirectory(path, changed, deletion):
	case !l.isByProduct(path):
		l.publish(notice{path: path, version: e.Version.Vector, remover: deletion.Version.Author})
	}
}

// isInNewDirectory reports whether a file is in a directory that has taken the name of a renamed one, and the deletion
// is of a file in that.
func (l *List) isInNewDirectory(path string, file, deletion *merkle.Entry) bool {
	for n := range l.Notes.FromAbove(path) {
		reuse := n.Entry.Version // that of the move itself, while the old name is free
		hasSeen := func(e *merkle.Entry) bool { return e.Version.Vector.Of(reuse.Author) >= reuse.Stamp }
		if reuse.Stamp != n.By.Stamp && hasSeen(file) && !hasSeen(deletion) {
			return true
		}
	}
	return false
}

// Returned notes that this node has just published a removed name again, and not by a user's choice: a directory in
// which files are left, or the save of a program that had the file open.
func (l *List) Returned(path string) {
	if e := l.Catalog.Tree.Get(path); e.Live() && l.hasWork(path, e) {
		l.publish(notice{path: path, version: e.Version.Vector})
	}
}

// Keep ends the listing of the returned names at and below a path, on all nodes.
func (l *List) Keep(top string) {
	for _, path := range l.returnedBelow(top) {
		l.keep(l.returned[path])
	}
}

// returnedBelow returns the returned names at and below top, sorted. It may leave out those that are not in the tree.
func (l *List) returnedBelow(top string) (paths []string) {
	if top == "" || len(l.returned) == 0 {
		return slices.Sorted(maps.Keys(l.returned))
	}
	if _, ok := l.returned[top]; ok {
		paths = append(paths, top)
	}
	for path := range l.Catalog.Tree.All(top) {
		if _, ok := l.returned[path]; ok {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return paths
}

func (l *List) keep(n notice) {
	if !n.kept && l.applies(n) {
		l.publish(notice{path: n.path, version: l.Catalog.Tree.Get(n.path).Version.Vector, kept: true})
	}
}

func (l *List) publish(n notice) {
	if l.add(n) && !l.ReceiveOnly {
		l.unsent = append(l.unsent, n)
		l.Loop.WakeIn(0)
	}
}

// HasUnsent reports whether notices of this node have yet to enter the tree.
func (l *List) HasUnsent() bool { return len(l.unsent) > 0 }

// TakeUnsent returns the first of them, as the entry for reconcile.NotePath(by).
func (l *List) TakeUnsent(by reconcile.Author) (*merkle.Entry, error) {
	n := l.unsent[0]
	l.unsent = l.unsent[1:]
	return n.entry(by)
}

// add stores a notice, and reports whether it says anything new. Notices may come twice, and in any order.
func (l *List) add(n notice) bool {
	last, known := l.returned[n.path]
	order := n.version.Compare(last.version)
	switch {
	case !known && len(l.returned) >= maxStored:
		return false
	case order == merkle.Before, order == merkle.Same && (last.kept || !n.kept):
		return false
	case order == merkle.Concurrent && n.kept && !last.kept: // the user has not seen that change
		return false
	}
	l.returned[n.path], l.unsaved = n, true
	l.checkLater()
	return true
}

// applies reports whether the tree has the file or directory of a notice. One that the remover has written since does
// not count: a save by way of a backup name removes its file for a moment.
func (l *List) applies(n notice) bool {
	e := l.Catalog.Tree.Get(n.path)
	if !e.Live() || !e.Version.Vector.Covers(n.version) || isCreatedSince(e, n.version) {
		return false
	}
	return e.Version.Vector.Of(n.remover) == n.version.Of(n.remover)
}

// isCreatedSince reports whether e is certainly another file than the one that had a version.
func isCreatedSince(e *merkle.Entry, version merkle.Vector) bool {
	created := e.Version.Created
	return !created.Uncertain && version.Of(created.Node) < created.Stamp
}

// hasWork reports whether a file at or below a path, whose entry is e, is more than a by-product.
func (l *List) hasWork(path string, e *merkle.Entry) bool {
	if !e.IsDir() {
		return !l.isByProduct(path)
	}
	for below, e := range l.Catalog.Tree.All(path) {
		if e.Live() && !e.IsDir() && !l.isByProduct(below) {
			return true
		}
	}
	return false
}

// isByProduct reports whether a file is one that programs write, remove or keep by themselves.
func (l *List) isByProduct(path string) bool {
	_, name := merkle.SplitPath(path)
	_, isCopy := reconcile.ParseCopy(path)
	isLock := editors.DocumentOf(path) != "" || strings.HasPrefix(name, "~$") // of Microsoft Office
	isAppleDouble := strings.HasPrefix(name, "._")                            // the attributes of another file
	partOf, _ := appfiles.Of(path, func(database string) bool { return database != path && l.Catalog.Tree.Get(database).Live() })
	return isCopy || isLock || isAppleDouble || partOf != appfiles.Unit{} || reconcile.IsDesktopFile(path) || catalog.IsRuleFile(path)
}

// withReturned adds the returned names above, at and below top that are not at or below the old name of another split.
func (l *List) withReturned(list []reconcile.Split, top string) []reconcile.Split {
	listed, paths := oldNames(list), l.returnedBelow(top)
	for dir, _ := merkle.SplitPath(top); dir != ""; dir, _ = merkle.SplitPath(dir) {
		paths = slices.Insert(paths, 0, dir)
	}
	for _, path := range paths {
		n, ok := l.returned[path]
		if ok && !n.kept && !l.explained[path] && !listed.cover(path) && l.applies(n) && l.hasWork(path, l.Catalog.Tree.Get(path)) {
			list, listed[path] = append(list, reconcile.Split{Source: path, Old: path}), true
		}
	}
	return list
}

type names map[string]bool

func oldNames(list []reconcile.Split) names {
	old := make(names)
	for _, s := range list {
		old[s.Old] = true
	}
	return old
}

// cover reports whether a path is at or below one of the names.
func (s names) cover(path string) bool {
	for path != "" && !s[path] {
		path, _ = merkle.SplitPath(path)
	}
	return path != ""
}

// checkReturned drops the notices whose names are gone. A name that was a part of a split with two names is resolved
// with that.
func (l *List) checkReturned() {
	if len(l.returned) == 0 {
		return
	}
	renamed, wasExplained := oldNames(l.renamed(func(reconcile.Split) bool { return true })), l.explained
	l.explained = make(map[string]bool)
	for path, n := range l.returned {
		switch {
		case !l.applies(n) && l.hasAll(n.version):
			delete(l.returned, path)
			l.unsaved = true
		case renamed.cover(path):
			l.explained[path] = true
		case wasExplained[path]:
			l.keep(n)
		}
	}
	l.saveReturned()
}

// notices is the content of statefile.Returned.
type notices []notice

func (s *notices) fields(c *wire.Codec) { wire.List(c, 1, (*[]notice)(s), maxStored, (*notice).fields) }

func (l *List) saveReturned() {
	if !l.unsaved {
		return
	}
	all := notices(slices.Collect(maps.Values(l.returned)))
	if err := statefile.Returned.Write(l.State, wire.Append(nil, all.fields)); err != nil {
		l.Log.Warn("cannot save the list of removed files that have returned: after a restart, resonate conflicts may not show them", "cause", err)
		return
	}
	l.unsaved = false
}

// loadReturned reads the saved notices, and those in the tree.
func (l *List) loadReturned() {
	var all notices
	if err := statefile.Returned.LoadMessage(l.State, all.fields); err != nil {
		l.Log.Warn("cannot read the list of removed files that have returned: resonate conflicts may not show them", "cause", err)
	}
	for _, n := range all {
		l.returned[n.path] = n
	}
	for _, e := range l.Catalog.Tree.All(reconcile.NotesDir) {
		if n, ok := noticeIn(e); ok {
			l.add(n)
		}
	}
}

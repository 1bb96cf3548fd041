// Package dirview reports the states of all names in a directory at once, for the emblems of a file manager.
//
// It starts from the folder's status, so that the two agree: a path that the status counts or lists as unsent, held or
// failed is not shown as synced, nor is a directory above it. It reads no file, and takes a few thousand paths in each
// turn of the loop.
package dirview

import (
	"context"
	"slices"
	"strings"

	"resonate/internal/control"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/subset/pins"
	"resonate/internal/folder/ignore"
	"resonate/merkle"
)

// pathsPerTurn is how many paths of the tree are examined in one turn of the loop.
const pathsPerTurn = 4096

// A Viewer reports the states of the names in a directory. It is safe for concurrent use.
type Viewer struct {
	Catalog   *catalog.Catalog
	Pins      *pins.Set
	OnLoop    func(context.Context, func()) error // runs a function on the goroutine that owns these two
	Selection func() ignore.Selection
	Status    func(context.Context) (control.Status, error)
	// Unsettled reports all paths with a conflict, a problem or work in progress. The loop calls it, after Status.
	Unsettled func(report func(string, control.PathState))
}

// order has the states that a Viewer reports. A later one replaces an earlier one.
var order = []control.PathState{"", control.PathSynced, control.PathElsewhere, control.PathSyncing, control.PathProblem, control.PathConflict}

func worse(a, b control.PathState) control.PathState {
	if slices.Index(order, b) > slices.Index(order, a) {
		return b
	}
	return a
}

// A query is one call of Directory.
type query struct {
	Viewer
	dir    string
	prefix string // of the paths below dir
	unsent bool   // some changes are only on this machine
	lazy   bool

	rows   []control.DirectoryRow
	states map[string]control.PathState // by name, unless it is synced; "": the directory itself
	todo   []merkle.Listing             // what is left to examine: the directory, then subdirectories in full
}

// Directory implements control.Daemon.
func (v Viewer) Directory(ctx context.Context, dir string) (view control.DirectoryView, err error) {
	if err := catalog.CheckPath(dir); err != nil {
		return view, err
	}
	st, err := v.Status(ctx)
	if err != nil {
		return view, err
	}
	q := &query{
		Viewer: v, dir: dir, unsent: st.OnlyHere > 0, lazy: st.OnDemand != nil,
		states: make(map[string]control.PathState), todo: []merkle.Listing{{Path: dir, Depth: 1, Deleted: true}},
	}
	if dir != "" {
		q.prefix = dir + "/"
	}
	for _, p := range st.Problems {
		q.note(p.Path, control.PathProblem)
	}
	for _, u := range st.Untaken {
		q.note(u.Path, control.PathProblem)
	}
	err = v.OnLoop(ctx, func() { v.Unsettled(q.noteWork) })
	for err == nil && len(q.todo) > 0 {
		err = v.OnLoop(ctx, q.examine)
	}
	if err == nil {
		err = v.OnLoop(ctx, q.finish)
	}
	return control.DirectoryView{Rows: q.rows, NoLocks: st.Locks != "" || st.ReadOnly}, err
}

// note gives a state to the directory and to the name in it that leads to path, unless they have a worse one.
func (q *query) note(path string, state control.PathState) {
	rest, below := strings.CutPrefix(path, q.prefix)
	if !below && path != q.dir {
		return
	}
	q.states[""] = worse(q.states[""], state)
	if below {
		name, _, _ := strings.Cut(rest, "/")
		q.states[name] = worse(q.states[name], state)
	}
}

// noteWork is note, but passes over an ignored path that merely waits for the scan.
func (q *query) noteWork(path string, state control.PathState) {
	if state != control.PathSyncing || path != q.dir && !strings.HasPrefix(path, q.prefix) || !q.Catalog.IgnoresKnown(path) {
		q.note(path, state)
	}
}

// examine goes on with todo for one turn.
func (q *query) examine() {
	for left := pathsPerTurn; left > 0 && len(q.todo) > 0; left-- {
		part := q.todo[0]
		for path, e := range q.Catalog.Tree.List(part) {
			if left--; left < 0 {
				return
			}
			q.todo[0].After = path
			if part.Depth == 1 {
				q.addRow(path, e)
			} else if q.judge(path, e); q.isDecided(part.Path[len(q.prefix):]) {
				break
			}
		}
		q.todo = q.todo[1:]
	}
}

// isDecided reports whether no further path in a subdirectory can change its state.
func (q *query) isDecided(name string) bool {
	possible := control.PathElsewhere
	if q.unsent {
		possible = control.PathSyncing
	}
	return worse(q.states[name], possible) == q.states[name]
}

// judge notes what the tree and the records say about a path.
func (q *query) judge(path string, e *merkle.Entry) {
	switch cat := q.Catalog; {
	case q.unsent && cat.CountsAsUndelivered(path, e):
		q.note(path, control.PathSyncing)
	case q.lazy && e.Live() && cat.LastDisk(path).Kind == 0 && cat.Presence(path) == catalog.Evicted:
		q.note(path, control.PathElsewhere)
	}
}

// addRow adds a path in the directory, or the directory itself, if it is to be shown.
func (q *query) addRow(path string, e *merkle.Entry) {
	row := control.DirectoryRow{Directory: e.IsDir() || path == "", Pinned: q.Pins.Has(path)}
	if path != q.dir {
		row.Name = path[len(q.prefix):]
	}
	q.judge(path, e)
	switch q.Catalog.Presence(path) {
	case catalog.Ignored, catalog.Unselected, catalog.Unstorable, catalog.Withheld:
		return
	case catalog.NoVersion:
		if path != "" {
			return
		}
	case catalog.Missing, catalog.Behind:
		q.note(path, control.PathSyncing)
	}
	if !q.Catalog.Scanned() { // it may have changed while no daemon ran
		q.note(path, control.PathSyncing)
	}
	if parent, _ := merkle.SplitPath(path); path != "" {
		row.InPinned = q.Pins.Covers(parent)
	}
	if row.Directory {
		if selection := q.Selection(); selection.Mixed(path) || !selection.On(path) {
			row.Partly = true
			q.note(path, control.PathElsewhere)
		}
		if path != q.dir && (q.unsent || q.lazy) {
			q.todo = append(q.todo, merkle.Listing{Path: path, Deleted: true})
		}
	}
	q.rows = append(q.rows, row)
}

// finish gives the rows their states, and adds those of the names that are not in the tree yet.
func (q *query) finish() {
	q.addRow(q.dir, q.Catalog.Tree.Get(q.dir))
	for i, row := range q.rows {
		q.rows[i].State = worse(control.PathSynced, q.states[row.Name])
		delete(q.states, row.Name)
	}
	for name, state := range q.states {
		q.rows = append(q.rows, control.DirectoryRow{Name: name, State: state})
	}
}

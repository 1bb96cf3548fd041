package replica

import (
	"maps"
	"slices"

	"resonate/internal/engine/state/lostversions"
	"resonate/internal/folder"
	"resonate/internal/network/members"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// A withdrawer takes the entries out of the tree that have become ignored before anybody has heard of them: see
// catalog/unshared.go. While a session is open, each entry counts as heard of, unless a joining node hides it.
type withdrawer struct {
	ld    *ledger
	shown *lostversions.SentLimit
	due   map[string]bool // the directories whose rules have changed
	open  bool            // a session has begun since shown was last raised

	exported merkle.Stamp // the last stamp in the copy of the tree for the store
	outdated bool         // that copy has entries that were withdrawn since
}

// load reads what was shown. A node that knows no other has shown nothing. Rules may have changed while it did not run.
func (w *withdrawer) load(ld *ledger) {
	var stamp merkle.Stamp
	if len(ld.members) > 0 || len(ld.Members().Guests()) > 0 {
		stamp = ld.catalog.Stamps.Last()
	}
	*w = withdrawer{ld: ld, shown: lostversions.LoadSentLimit(ld.folder.State, stamp), due: map[string]bool{"": true}}
}

// note notes that the rules of a directory have changed.
func (w *withdrawer) note(dir string) {
	if w.due != nil { // else load follows
		w.due[dir] = true
		w.ld.loop.WakeIn(0)
	}
}

// hears reports whether a session shows the tree to another machine. A store gets only what is exported.
func (w *withdrawer) hears(p *peer) bool {
	return !w.ld.sessions.IsStore(p.ID) && !w.ld.sessions.IsWitness(p.ID)
}

// hides reports whether this node is joining, and has yet to show an entry of its own: see joining/rules.go.
func (w *withdrawer) hides() bool {
	return w.ld.newcomer.Sorting() && !w.open && w.shown.Heard(w.ld.self, w.ld.members) == 0
}

// reveal withdraws the hidden entries that are ignored. The others count as heard of from now on.
func (w *withdrawer) reveal() {
	if w.hides() {
		w.withdraw(w.ld.catalog.Withdrawable([]string{""}, 0, w.ld.notes.Notes))
		_ = w.show() // the next session tries again
	}
}

// show notes that peers can see the tree.
func (w *withdrawer) show() error {
	w.open = true
	return w.shown.Raise(w.ld.catalog.Stamps.Last())
}

// withdrawDue withdraws what is due. Each turn calls it, and so does whatever shows the tree.
func (w *withdrawer) withdrawDue() {
	ld := w.ld
	defer clear(w.due)
	for p := range ld.sessions.Receivers() {
		if !w.hears(p) {
			continue
		}
		if w.hides() {
			w.shown.Keep()
		} else if !w.open { // the join has ended with equal trees
			_ = w.show()
		}
		return
	}
	last := ld.catalog.Stamps.Last()
	if w.open {
		w.open = false
		_ = w.shown.Raise(last) // the beginning of the session has removed its file
	}
	if heard := w.shown.Heard(ld.self, ld.members); last > heard {
		w.shown.Keep()
		dirs := []string{""}
		if !w.due[""] {
			dirs = folder.Outermost(slices.Collect(maps.Keys(w.due)))
		}
		w.withdraw(ld.catalog.Withdrawable(dirs, heard, ld.notes.Notes))
	}
}

func (w *withdrawer) withdraw(paths []string) {
	ld := w.ld
	for _, path := range paths {
		if ld.at(path).is(inbound) && !w.hides() { // the store has that path
			continue
		}
		w.withdrawEntry(path)
		ld.catalog.SetRecord(path, nil)
	}
	if slices.ContainsFunc(paths, reconcile.IsNotePath) {
		ld.notes.Load()
	}
}

// withdrawEntry takes the entry of a path out of the tree, and leaves its record.
func (w *withdrawer) withdrawEntry(path string) {
	ld := w.ld
	ld.links.Synced.Remove(path, ld.tree.Get(path))
	ld.catalog.PutEntry(path, nil)
	ld.catalog.MarkDirty(path)
	ld.catalog.CommitSoon()
	ld.sessions.NoteChange(path)
	w.outdated = true
}

// beforeSession is called before a session begins.
func (w *withdrawer) beforeSession(p *peer) error {
	if !w.hears(p) {
		return nil
	}
	if w.withdrawDue(); w.hides() {
		return nil
	}
	return w.show()
}

// beforeExport is called before the tree is copied for the store.
func (w *withdrawer) beforeExport() {
	w.withdrawDue()
	w.exported, w.outdated = w.ld.catalog.Stamps.Last(), false
}

// beforeUpload is called before that copy is uploaded. It returns false if the copy has to be made again.
func (w *withdrawer) beforeUpload() (bool, error) {
	if w.withdrawDue(); w.outdated {
		return false, nil
	}
	if err := w.ld.CheckRoom(members.ID(w.ld.self), MaxWriters); err != nil { // no member has admitted it, or met it
		return false, err
	}
	return true, w.shown.Raise(w.exported)
}

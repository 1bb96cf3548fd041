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

// A user may add an ignore rule just after the files that it matches were scanned. If no other machine has seen their
// entries yet, they should stay private. So such entries are withdrawn: taken out of the tree, as if they had always
// been ignored. An entry that a peer may have seen must stay, or the trees would differ for ever. catalog/unshared.go
// finds the entries.
//
// This file tracks which of this node's stamps were shown to others, and withdraws before any more are shown. While a
// session with a peer is open, all entries count as shown, unless this node is joining and still hides its own. A store
// sees only the copies of the tree that are uploaded to it.

// A withdrawer takes the entries out of the tree that became ignored before any peer or store saw them.
type withdrawer struct {
	ld *ledger
	// shown has the last stamp of this node that another machine may know.
	shown *lostversions.SentLimit
	// due has the directories whose ignore rules have changed, and that have yet to be searched for newly ignored
	// entries.
	due map[string]bool
	// open is true from the time that a connected peer can see the tree until withdrawDue finds that none can.
	open bool

	// exported is this node's last stamp when the tree was last copied for the store.
	exported merkle.Stamp
	// outdated is true if entries were taken out of the tree since it was last copied for the store.
	outdated bool
}

// load initializes w from the saved state. If none is saved, a node that knows no other has shown nothing, and any
// other node everything. The whole folder is to be searched for newly ignored entries, because the rules may have
// changed while the node was not running.
func (w *withdrawer) load(ld *ledger) {
	var stamp merkle.Stamp
	if len(ld.members) > 0 || len(ld.Members().Guests()) > 0 {
		stamp = ld.catalog.Stamps.Last()
	}
	*w = withdrawer{ld: ld, shown: lostversions.LoadSentLimit(ld.folder.State, stamp), due: map[string]bool{"": true}}
}

// note records that the ignore rules of dir have changed.
func (w *withdrawer) note(dir string) {
	if w.due != nil { // nil before load, which schedules a check of the whole folder anyway
		w.due[dir] = true
		w.ld.loop.WakeIn(0)
	}
}

// hears reports whether p sees this node's tree while it is connected. A witness has no tree, and a store gets only
// what is exported.
func (w *withdrawer) hears(p *peer) bool {
	return !w.ld.sessions.IsStore(p.ID) && !w.ld.sessions.IsWitness(p.ID)
}

// hides reports whether this node is joining a folder, and has not shown any of its own entries yet: see
// joining/rules.go.
func (w *withdrawer) hides() bool {
	return w.ld.newcomer.Sorting() && !w.open && w.shown.Heard(w.ld.self, w.ld.members) == 0
}

// reveal lets peers see the entries of a joining node, which it has hidden so far. It first takes those out of the tree
// that the folder's rules ignore.
func (w *withdrawer) reveal() {
	if w.hides() {
		w.withdraw(w.ld.catalog.Withdrawable([]string{""}, 0, w.ld.notes.Notes))
		_ = w.show() // after a failure, the next connection of a peer tries again
	}
}

// show records that peers can now see all entries.
func (w *withdrawer) show() error {
	w.open = true
	return w.shown.Raise(w.ld.catalog.Stamps.Last())
}

// withdrawDue takes the entries out of the tree that changed rules now ignore, and that no peer or store has seen. It
// takes out nothing while a peer is connected. It runs in each turn, and before the tree is shown to a peer or a store.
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
		_ = w.shown.Raise(last) // no I/O is left: show has removed the limit's file when the peer connected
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

// withdraw removes the entries and records of paths.
func (w *withdrawer) withdraw(paths []string) {
	ld := w.ld
	for _, path := range paths {
		if ld.at(path).is(inbound) && !w.hides() { // a store has announced the path, so it is already shared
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

// beforeSession takes newly ignored entries that no peer has seen out of the tree, and then records that p can see the
// tree. It must be called before the session with p begins.
func (w *withdrawer) beforeSession(p *peer) error {
	if !w.hears(p) {
		return nil
	}
	if w.withdrawDue(); w.hides() {
		return nil
	}
	return w.show()
}

// beforeExport is called before the tree is copied for the store. It takes out newly ignored entries that no other
// machine has seen, and notes the last stamp that the copy will have.
func (w *withdrawer) beforeExport() {
	w.withdrawDue()
	w.exported, w.outdated = w.ld.catalog.Stamps.Last(), false
}

// beforeUpload is called before the copy of the tree is uploaded, and records its entries as shown. It returns false if
// the copy contains entries that have since been taken out of the tree, and has to be made again.
func (w *withdrawer) beforeUpload() (bool, error) {
	if w.withdrawDue(); w.outdated {
		return false, nil
	}
	// No member has checked the limit for a node that joins through a store.
	if err := w.ld.CheckRoom(members.ID(w.ld.self), MaxWriters); err != nil {
		return false, err
	}
	return true, w.shown.Raise(w.exported)
}

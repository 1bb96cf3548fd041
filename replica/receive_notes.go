package replica

import (
	"cmp"
	"errors"
	"slices"

	"resonate/folder"
	"resonate/index"
	"resonate/internal/files/unit"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/disk/renames"
	"resonate/replica/internal/core/peers/moves"
	"resonate/replica/internal/core/peers/recent"
	"resonate/replica/internal/core/peers/session"
	"resonate/syncproto"
)

// handleMove queues a peer's message of a move, as an exact note.
func (r *Replica) handleMove(p *peer, m *syncproto.Move) error {
	if err := errors.Join(folder.Allowed(m.From), folder.Allowed(m.To)); err != nil {
		return err
	}
	op := treeOp{state: m.State, by: author(p, m.Author, m.Stamp, m.Token)}
	op.setUncertain(m.Uncertain)
	n := reconcile.ExactNote(m.From, m.To, op.by)
	n.State, n.Stood, n.By.Behind = op.state, m.Stood, m.Behind
	r.selection.RenamedByPeer(n.From, n.To, n.By)
	r.notes.Told(p, m.Seq, moves.Move{Note: n, Noted: m.Noted, Horizon: m.Horizon})
	return nil
}

// A movesHost is a replica as package moves needs it.
type movesHost struct{ r *Replica }

func (h movesHost) Resume(path string) { h.r.resume(path) }

func (h movesHost) PutNote(n *reconcile.Note) {
	r := h.r
	r.catalog.PutEntry(n.Path, n.Entry)
	r.catalog.NoteStamps(n.Entry.Version.Vector)
	r.catalog.MarkChanged(n.Path)
	r.sessions.NoteChange(n.Path)
	r.splits.Noted(n)
}

func (h movesHost) KnowsFolder() bool { return h.r.catalog.Scanned() && !h.r.unclean }

// Delays lets local changes be published first if the decision depends on them: a deletion may be a part of another
// move. An edit in a directory can just as well be published under its new name.
// A message only must not overtake the versions that came before it.
func (h movesHost) Delays(n moves.Move) bool {
	r := h.r
	if n.IsMessage() {
		return r.paths.any(inbound, folder.Below(n.From, n.To))
	}
	for dir := dirOf(n.To); dir != ""; dir = dirOf(dir) {
		if r.at(dir).is(inbound|changedHere) && !r.tree.Get(dir).IsDir() {
			return true
		}
	}
	source := r.tree.Get(n.From)
	if !source.Live() {
		return false
	}
	if r.renames.Covers(n.From) || r.renames.Covers(n.To) {
		return true
	}
	if info, _ := r.root.Lstat(n.From); info.Kind == 0 && r.catalog.CurrentDisk(n.From).Kind != 0 && !r.at(n.From).is(onHold) {
		return true
	}
	if !source.IsDir() {
		return h.delaysAt(r.at(n.From), true)
	}
	inSource := folder.Below(n.From)
	if slices.ContainsFunc(r.renames.Moves(), func(m *renames.Pair) bool { return inSource(m.From) || inSource(m.To) }) {
		return true
	}
	for _, f := range [...]fact{changedHere, beingRead, inbound} {
		for path, p := range r.paths.with(f) {
			if inSource(path) && h.delaysAt(p, n.Exact) {
				return true
			}
		}
	}
	return false
}

func (h movesHost) delaysAt(p *pathState, editsCount bool) bool {
	switch c, in := p.change, p.first(); {
	case c != nil:
		return editsCount || c.attrs == nil || c.set != nil || h.r.awaitsReview(c)
	case p.is(beingRead):
		return !p.is(unsteady) && (editsCount || h.r.review.Open())
	default:
		return in != nil && in.underWay() && (len(in.from) == 0 || in.phase == phasePatching)
	}
}

func (h movesHost) Postponed(n *reconcile.Note, from *peer) {
	h.r.inbox.Doubt(n.To)
	h.r.expected.AskedToExpand(from, n.To, merkle.Component{Node: n.By.Node, Stamp: n.By.Stamp})
}

func (h movesHost) MakeParent(dir reconcile.NewPath, from *session.Peer) {
	h.r.enqueue(&incoming{path: dir.Path, theirs: dir.Entry, from: []*peer{from}})
}

func (h movesHost) Prepare(notes []*reconcile.Note) error {
	for _, n := range notes {
		if err := h.r.placer.Intend(h.r.intentOf(treeOpOfNote(n))); err != nil {
			return err
		}
	}
	return h.r.flusher.Now()
}

func treeOpOfNote(n *reconcile.Note) *treeOp {
	return &treeOp{from: n.From, to: n.To, state: n.State, stood: n.Stood, by: n.By, noted: true, note: n}
}

func (h movesHost) Rename(n moves.Move, plan reconcile.MovePlan, prepared bool, from *peer) ([]reconcile.NewPath, error) {
	op := treeOpOfNote(n.Note)
	op.noted, op.horizon = n.Noted, n.Horizon
	if plan.Verdict == reconcile.GiveWay {
		return nil, h.giveWay(plan.From, n.To)
	}
	if h.partsDatabase(n.From) {
		return nil, errors.New("a database would be parted from its journal")
	}
	if prepared {
		op.flushed = new(index.Intent)
	}
	err := h.rename(op, from)
	return op.carried, err
}

// partsDatabase reports whether path belongs to a database with a journal, and one of these is not as it was moved.
// Then none follows. Each has its own note, and a journal corrupts any version but the one that it was written for.
func (h movesHost) partsDatabase(path string) bool {
	r := h.r
	database := cmp.Or(r.databaseOf(path), path)
	var hasJournal, differs bool
	for _, file := range append(unit.Journals(database), database) {
		notes := append(r.notes.Due.From(file), r.notes.Notes.From(file)...)
		hasJournal = hasJournal || file != database && (r.isLive(file) || len(notes) > 0)
		differs = differs || r.at(file).is(unpublished) || slices.ContainsFunc(notes, func(n *reconcile.Note) bool {
			return n.State != r.tree.State(file) && (r.isLive(file) || !n.SeenBy(r.tree.Get(file)))
		})
	}
	return hasJournal && differs
}

// giveWay renames what this node has moved once more, as a move of its own.
func (h movesHost) giveWay(from, to string) error {
	r := h.r
	o, err := r.beginMove(from, merkle.Token{})
	if err != nil {
		return err
	}
	op := treeOpOfNote(r.notes.NewNote(from, to, o.by, true))
	r.selection.RenamedByPeer(from, to, o.by)
	if err := h.rename(op, nil); err != nil {
		return err
	}
	o.entered()
	r.notes.Add(op.note)
	return nil
}

func (h movesHost) rename(op *treeOp, from *peer) error {
	r, covers := h.r, folder.Below(op.from, op.to)
	switch {
	case r.passesLock(op):
		return errors.New("it is locked here")
	case op.movesInGit():
		return errors.New("it has to wait for git objects")
	case !r.mayApplyWhole(op), r.anyIncoming(func(in *incoming) bool { return len(in.from) == 0 && covers(in.path) }):
		return errors.New("a part of it is held, ignored or being restored here")
	}
	r.flushRenames() // while their directories have the noted names
	if err := r.move(op); err != nil {
		return err
	}
	r.appliedTreeOp(op, from)
	return nil
}

func (h movesHost) Publish(plain, stamped []string) {
	r := h.r
	if len(stamped) > 0 {
		h.restamp(stamped)
	}
	for _, path := range slices.Sorted(slices.Values(append(plain, stamped...))) {
		if e := r.tree.Get(path); e != nil {
			r.audit.Published(path, e)
			r.sessions.Announce(path, recent.Changed, true, nil)
		}
	}
}

func (h movesHost) restamp(paths []string) {
	r := h.r
	o, err := r.begin(merkle.Token{})
	if err != nil { // then Retire fails too, and peers keep what they have under the old names
		return
	}
	o.entered()
	for _, path := range paths {
		r.setSyncedSilently(path, reconcile.Restamp(r.tree.Get(path), o.by))
	}
}

func (h movesHost) Retire(versions []reconcile.NewPath) {
	r := h.r
	o, err := r.begin(merkle.Token{})
	if err != nil { // at worst, a peer brings the old names back
		return
	}
	o.entered()
	for _, old := range versions {
		r.setSynced(old.Path, o.after(old.Entry, reconcile.Keep(r.tree.Get(old.Path), old.Entry, o.by)), nil)
	}
}

// Heard lets the selection and the pins follow a peer's rename, however its files arrive.
func (h movesHost) Heard(n *reconcile.Note) {
	r := h.r
	r.selection.RenamedByPeer(n.From, n.To, n.By)
	source := r.tree.Get(n.From)
	mayStay := n.Kind != reconcile.Whole || source != nil && !source.IsDir() // a file, or moved already
	r.pins.Move(n.From, n.To, !mayStay)
	r.cache.Recount()
}

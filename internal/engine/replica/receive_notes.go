package replica

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"resonate/internal/engine/disk/renames"
	"resonate/internal/engine/peers/moves"
	"resonate/internal/engine/peers/session"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/syncproto"
)

// This file implements moves.Host. Package moves queues the peers' renames and decides when to follow them, and its
// comment explains the mechanism. The methods here check the pending work at the names of a move, and carry it out.

// handleMove queues a peer's Move message. It becomes a move note that is marked as exact: it applies only if this node
// has the same subtree as the sender had.
func (rc *receiver) handleMove(p *peer, m *syncproto.Move) error {
	if err := errors.Join(folder.Allowed(m.From), folder.Allowed(m.To)); err != nil {
		return err
	}
	op := treeOp{state: m.State, by: author(p, m.Author, m.Stamp, m.Token)}
	op.setUncertain(m.Uncertain)
	n := reconcile.ExactNote(m.From, m.To, op.by)
	n.State, n.TargetState, n.By.Behind = op.state, m.TargetState, m.Behind
	rc.selection.RenamedByPeer(n.From, n.To, n.By)
	rc.notes.HandleMove(p, m.Seq, moves.Move{MoveNote: n, Noted: m.Noted, Horizon: m.Horizon, Succeeded: m.Succeeded})
	return nil
}

// A movesHost implements moves.Host.
type movesHost struct{ rc *receiver }

func (h movesHost) Resume(path string) { h.rc.resume(path) }

func (h movesHost) Drop(name string) {
	h.rc.publisher.dropRenamed(name, false, func(in *incoming) bool { return in.theirs.Live() })
}

func (h movesHost) PutNote(n *reconcile.MoveNote) {
	rc := h.rc
	rc.catalog.PutEntry(n.Path, n.Entry)
	rc.catalog.NoteStamps(n.Entry.Version.Vector)
	rc.catalog.MarkChanged(n.Path)
	rc.sessions.NoteChange(n.Path)
	rc.splits.Noted(n)
}

func (h movesHost) KnowsFolder() bool { return h.rc.catalog.Scanned() && !h.rc.unclean }

// Delays reports whether a peer's move should wait for other work at its names. One that came as a move note waits for
// the local changes on which the decision to follow it depends. A local deletion, for example, may be half of a
// competing move. An edit inside a directory can just as well be published under its new name, so it delays only a note
// that needs the sender's exact subtree. A move that came as a Move message waits only for incoming versions, which it
// must not overtake.
func (h movesHost) Delays(n moves.Move) bool {
	rc := h.rc
	if n.IsMessage() {
		return rc.paths.any(inbound, folder.Below(n.From, n.To))
	}
	// A directory above the target is about to be created.
	for dir := dirOf(n.To); dir != ""; dir = dirOf(dir) {
		if rc.at(dir).is(inbound|changedHere) && !rc.tree.Get(dir).IsDir() {
			return true
		}
	}
	source := rc.tree.Get(n.From)
	if !source.Live() {
		return false
	}
	if rc.renames.Covers(n.From) || rc.renames.Covers(n.To) {
		return true
	}
	// The user has just removed or renamed the source, and its event has not been handled yet.
	if info, _ := rc.root.Lstat(n.From); info.Kind == 0 && rc.catalog.CurrentDisk(n.From).Kind != 0 && !rc.at(n.From).is(onHold) {
		return true
	}
	if !source.IsDir() {
		return h.delaysAt(rc.at(n.From), true)
	}
	inSource := folder.Below(n.From)
	if slices.ContainsFunc(rc.renames.Moves(), func(m *renames.Pair) bool { return inSource(m.From) || inSource(m.To) }) {
		return true
	}
	for _, f := range [...]pathFlag{changedHere, beingRead, inbound} {
		for path, p := range rc.paths.with(f) {
			if inSource(path) && h.delaysAt(p, n.Exact) {
				return true
			}
		}
	}
	return false
}

// delaysAt reports whether the work at one path in the source of a move delays that move. Local edits do so only if
// editsCount is set, or while the first scan is being judged.
func (h movesHost) delaysAt(p *pathState, editsCount bool) bool {
	switch c, in := p.change, p.first(); {
	case c != nil:
		return editsCount || c.attrs == nil || c.set != nil || h.rc.backlog.awaitsReview(c)
	case p.is(beingRead):
		return !p.is(unsteady) && (editsCount || h.rc.review.Open())
	default:
		return in != nil && in.inProgress() && (len(in.from) == 0 || in.phase == phasePatching)
	}
}

func (h movesHost) FetchSuccessor(n *reconcile.MoveNote, by time.Time) (missing string) {
	atOldName := folder.Below(n.From)
	for path, p := range h.rc.paths.with(inbound) {
		in := p.first()
		// The files of a bundle are queued only when it is opened, so their times say nothing.
		isLate := !in.bundled && in.receivedAt.After(by)
		if !atOldName(path) || !in.theirs.Live() || !n.SeenBy(in.theirs) || isLate {
			continue
		}
		lacks := h.rc.backlog.deletionOrder.awaited(in).Exists() || h.fetchesAhead(in)
		if lacks && (missing == "" || path < missing) {
			missing = path
		}
	}
	return missing
}

// fetchesAhead starts to fetch the content of a version that takes over the old name of a waiting move, if it can, and
// reports whether that fetch is under way. The move does not wait for a fetch that has failed: that one is retried
// after the move.
func (h movesHost) fetchesAhead(in *incoming) bool {
	rc := h.rc
	if in.bundle != nil && in.bundle.contents == nil && !in.inProgress() {
		rc.backlog.openBundle(in)
		return true
	}
	isDue := in.theirs.Kind == merkle.File && !in.content.Ready() && !in.inProgress() && in.tries == 0
	if isDue && rc.planner.keepsFileAt(in.path) {
		// The same content is being fetched for another path.
		if busy, ok := errors.AsType[obstacle](rc.applier.fetch(in)); ok && busy.path != "" {
			return true
		}
	}
	return in.inProgress()
}

func (h movesHost) Postponed(n *reconcile.MoveNote, from *peer) {
	h.rc.backlog.inbox.Invalidate(n.To)
	h.rc.closeToOpen.AskedToExpand(from, n.To, merkle.Component{Node: n.By.Node, Stamp: n.By.Stamp})
}

func (h movesHost) MakeParent(dir reconcile.NewPath, from *session.Peer) {
	h.rc.backlog.enqueue(&incoming{path: dir.Path, theirs: dir.Entry, from: []*peer{from}})
}

func (h movesHost) Prepare(notes []*reconcile.MoveNote) error {
	if h.rc.flusher == nil {
		return nil
	}
	intents := make([]index.Intent, len(notes))
	for i, n := range notes {
		intents[i] = h.rc.intentOf(treeOpOfNote(n))
	}
	if err := h.rc.placer.Intend(intents...); err != nil {
		return err
	}
	return h.rc.flusher.Now()
}

// treeOpOfNote returns the operation that repeats the move of a note.
func treeOpOfNote(n *reconcile.MoveNote) *treeOp {
	return &treeOp{from: n.From, to: n.To, state: n.State, stood: n.TargetState, by: n.By, noted: true, note: n}
}

func (h movesHost) Rename(n moves.Move, plan reconcile.MovePlan, prepared bool, from *peer) ([]reconcile.NewPath, error) {
	op := treeOpOfNote(n.MoveNote)
	op.noted, op.horizon, op.succeeded = n.Noted, n.Horizon, n.Succeeded
	if plan.Verdict == reconcile.GiveWay {
		return nil, h.giveWay(plan.From, n.MoveNote)
	}
	if h.separatesJournal(n.From) {
		return nil, errors.New("a database would be parted from its journal")
	}
	if prepared {
		op.flushed = new(index.Intent)
	}
	err := h.rename(op, from)
	return op.carried, err
}

// separatesJournal reports whether following the move of path could pair a database with the wrong journal, which would
// corrupt it. The database and its journals each have their own note. So if any of them differs from what the peer has
// moved, none of the notes is followed.
func (h movesHost) separatesJournal(path string) bool {
	rc := h.rc
	database := cmp.Or(rc.backlog.databaseOf(path), path)
	var hasJournal, differs bool
	for _, file := range append(appfiles.Journals(database), database) {
		notes := append(rc.notes.Due.From(file), rc.notes.Notes.From(file)...)
		hasJournal = hasJournal || file != database && (rc.isLive(file) || len(notes) > 0)
		differs = differs || rc.at(file).is(unpublished) || slices.ContainsFunc(notes, func(n *reconcile.MoveNote) bool {
			return n.State != rc.tree.State(file) && (rc.isLive(file) || !n.SeenBy(rc.tree.Get(file)))
		})
	}
	return hasJournal && differs
}

// giveWay resolves two competing moves of one file or directory. from is the name that the losing move has given it
// here. giveWay renames that to the winner's target, and publishes the rename as a move of this node.
func (h movesHost) giveWay(from string, winner *reconcile.MoveNote) error {
	rc, to := h.rc, winner.To
	o, err := rc.beginMove(from, merkle.Token{})
	if err != nil {
		return err
	}
	op := treeOpOfNote(rc.notes.NewNote(from, to, o.by).AsGivingWay(winner))
	rc.selection.RenamedByPeer(from, to, o.by)
	if err := h.rename(op, nil); err != nil {
		return err
	}
	o.entered()
	rc.notes.Add(op.note)
	return nil
}

// rename carries out a move on disk and in the tree, unless a lock, git's order, a hold or an ignore rule forbids it.
// from is the peer that has sent it, or nil.
func (h movesHost) rename(op *treeOp, from *peer) error {
	rc, covers := h.rc, folder.Below(op.from, op.to)
	switch {
	case rc.passesLock(op):
		return errors.New("it is locked here")
	case op.movesInGit():
		return errors.New("it has to wait for git objects")
	case !rc.mayApplyWhole(op), rc.paths.anyIncoming(func(in *incoming) bool { return len(in.from) == 0 && covers(in.path) }):
		return errors.New("a part of it is held, ignored or being restored here")
	}
	// Local renames that are not on disk yet are tracked by the names of their directories, which this move may change.
	rc.publisher.flushRenames()
	if err := rc.move(op); err != nil {
		return err
	}
	rc.appliedTreeOp(op, from)
	return nil
}

func (h movesHost) Publish(plain, stamped []string) {
	rc := h.rc
	if len(stamped) > 0 {
		// If no stamp can be issued, Retire fails too, and peers keep these versions under the old names.
		if o, err := rc.begin(merkle.Token{}); err == nil {
			o.entered()
			for _, path := range stamped {
				rc.setSyncedSilently(path, reconcile.Restamp(rc.tree.Get(path), o.by))
			}
		}
	}
	for _, path := range slices.Sorted(slices.Values(append(plain, stamped...))) {
		if e := rc.tree.Get(path); e != nil {
			rc.audit.Published(path, e)
			rc.sessions.Announce(path, session.Changed, true, nil)
		}
	}
}

func (h movesHost) Retire(versions []reconcile.NewPath) {
	rc := h.rc
	o, err := rc.begin(merkle.Token{})
	if err != nil { // At worst, a peer brings the old names back.
		return
	}
	o.entered()
	for _, old := range versions {
		rc.setSynced(old.Path, o.after(old.Entry, reconcile.Keep(rc.tree.Get(old.Path), old.Entry, o.by)), nil)
	}
}

// Heard lets the selection and the pins follow a peer's rename, however its files arrive.
func (h movesHost) Heard(n *reconcile.MoveNote) {
	rc := h.rc
	rc.selection.RenamedByPeer(n.From, n.To, n.By)
	source := rc.tree.Get(n.From)
	// The source is a file or has already moved, or the rename is in parts. Only a directory that moves whole surely
	// leaves its old name.
	mayStay := n.Kind != reconcile.Whole || source != nil && !source.IsDir()
	rc.pins.Move(n.From, n.To, !mayStay)
	rc.cache.Recount()
}

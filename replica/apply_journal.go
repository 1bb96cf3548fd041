package replica

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/internal/files/unit"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/disk/inuse"
	"resonate/replica/internal/core/disk/placer"
	"resonate/replica/internal/core/peers/unitorder"
)

// SQLite applies the journal or write-ahead log beside a database to whatever file has that name. One that was written
// for another version would undo commits. So when a peer's version replaces a database, the journals that the peer does
// not know have to follow the old content: to its conflict copy, or to the history.

// journalLag is how much later than its database a journal may have been written. A later one is the winner's, unless
// it was written before the winner arrived.
const journalLag = time.Minute

// moveJournalsAlong is called with each path that is new in the tree. A rename is found and published like a user's.
func (r *Replica) moveJournalsAlong(path string, e *merkle.Entry) {
	c, isCopy := reconcile.ParseCopy(path)
	if !isCopy || e.Kind != merkle.File || c.Node != r.self.Short() {
		return
	}
	db, latest := r.tree.Get(c.Path), e.MTime+int64(journalLag)
	if db.Live() && db.Version.Origin().Node == r.self && !merkle.SameContent(db, e) {
		return // the copy is a save that a crash has lost, and the journals are those of the file on disk
	}
	if db.Live() {
		latest = max(latest, r.catalog.CurrentDisk(c.Path).CTime-1)
	}
	r.moveJournals(c.Path, path, func(journal string, info beneath.Info) bool {
		return info.MTime <= latest && r.isOwnJournal(journal, info)
	})
}

// moveJournals renames the chosen journals of a database to those of its conflict copy, unless a program uses them.
func (r *Replica) moveJournals(database, copyPath string, chosen func(journal string, info beneath.Info) bool) {
	for _, journal := range unit.Journals(database) {
		info, err := r.root.Lstat(journal)
		if err != nil || !chosen(journal, info) {
			continue
		}
		if !r.IsDatabase(copyPath) && !r.IsDatabase(database) || r.probe().Check(journal) != nil {
			return
		}
		if err := r.placer.Direct.Rename("journal.aside", journal, copyPath+strings.TrimPrefix(journal, database)); err != nil {
			r.log.Warn("cannot move the journal of a database to its conflict copy", "path", journal, "cause", err,
				"remedy", "move it away before you open the database")
		}
	}
}

// isOwnJournal reports whether a journal was last written on this machine, and is to be sent from here.
func (r *Replica) isOwnJournal(journal string, info beneath.Info) bool {
	synced := r.tree.Get(journal)
	received := synced.Live() && synced.Version.Author != r.self && synced.MTime == info.MTime
	return info.Kind == beneath.File && !received && r.o.Mode == Both
}

// inOpenDatabase reports whether path belongs to a database that a program has open in the plain folder.
func (r *Replica) inOpenDatabase(path string) bool {
	if r.probe().CheckEdit(path) == nil {
		return false
	}
	u, _ := unit.Of(path, r.IsDatabase)
	return u.Kind == unit.SQLite
}

// checkJournal returns why a version of a database's journal or shared memory has to wait.
func (r *Replica) checkJournal(in *incoming, database string, s reconcile.Step) error {
	mine := r.tree.Get(in.path)
	if !mine.Live() && !in.theirs.Live() {
		return nil
	}
	leadsToPut := s.Do == reconcile.DoPut || s.Do == reconcile.DoFetch && !r.isWaiting(in.path)
	plainPut := leadsToPut && s.Plan == reconcile.Plan{Entry: in.theirs}
	if leftToPut := plainPut && in.order != nil && !in.metWriter; !leftToPut { // see checkPut
		if err := r.checkUnused(in.path, in.theirs, r.probe()); err != nil {
			return err
		}
	}
	if r.mountLocks.Yields(in.path) {
		return nil
	}
	if r.at(database).is(inbound) && (s.Do == reconcile.DoFetch || s.Do == reconcile.DoPack) {
		return nil // the database waits for its content
	}
	if p := r.senderWithOther(in, database); p != nil {
		return inuse.Reason{File: database, Peer: p.Name}
	}
	if mine.Live() && reconcile.Concurrent(mine, in.theirs) && r.at(database).is(inbound) { // see hasUnseenJournal
		return waitError{database}
	}
	return nil
}

// senderWithOther returns the sender of a journal if it lacks a change of the database that this node has, or nil. That
// lasts as long as a program has the database open there.
func (r *Replica) senderWithOther(in *incoming, database string) *peer {
	p, db := in.announcer(), r.tree.Get(database)
	if p == nil || !in.theirs.Live() || r.o.Mode != Both || r.at(database).is(onHold) || r.ignores(database, false) {
		return nil
	}
	// A sender that passes on waiting versions has the database open, and yet announces the one of this journal.
	passedOn := in.database == unitorder.Digest(unit.Unit{Root: database, Kind: unit.SQLite}, r.lastHeardOf)
	var lacks bool
	switch {
	case p.SendOnly && !r.sessions.IsStore(p.ID): // it never gets the change
	case r.copies.HasOpen(p, database) && !passedOn, r.asRecorded(database, in.theirs) != nil:
		lacks = true
	case !db.Live() || db.Version.Origin().Node != r.self:
	case p.SendOnly: // a store leaves such a journal out
	default:
		has, _ := r.copies.Among([]*peer{p}, database)
		lacks = !has || r.mayPredate(in, database)
	}
	if !lacks {
		return nil
	}
	return p
}

// mayPredate reports whether a journal may be older than this node's version of its database, which its author
// is not known to have. A peer that passes the journal on may have got the database afterwards.
func (r *Replica) mayPredate(in *incoming, path string) bool {
	v, database := in.theirs.Version, r.tree.Get(path)
	author := v.Origin().Node
	authorHas := author == r.self
	if p := r.peers[author]; p != nil && slices.Contains(in.from, p) {
		authorHas, _ = r.copies.Among([]*peer{p}, path)
	}
	lockedAfter := v.Locked != 0 && v.Token.Compare(database.Version.Token) > 0 // a program's lock has brought the database
	return !authorHas && !lockedAfter && !r.members[author].Covers(database.Version.Vector)
}

// hasUnseenJournal reports whether the database that in replaces has a journal with commits that the peer lacks. Such a
// journal remains if a program ends without closing the database.
func (r *Replica) hasUnseenJournal(in *incoming) bool {
	waited := in.metWriter && in.failed()
	announced := waited || in.order.Proven() // all versions that the peer has of the journals
	_, role := unit.Of(in.path, unit.ByName)
	if !announced || role == unit.Journal || in.own || r.at(in.path).is(onHold) || r.mountLocks.Yields(in.path) {
		return false
	}
	return slices.ContainsFunc(unit.Journals(in.path), func(journal string) bool {
		p, mine := r.at(journal), r.tree.Get(journal)
		info, err := r.root.Lstat(journal)
		switch {
		case err != nil || info.Size == 0 || p.is(onHold) || !r.isOwnJournal(journal, info) || !r.IsDatabase(in.path):
			return false
		case mine == nil || !folder.SameDisk(r.catalog.CurrentDisk(journal), info):
			return true
		case waited || p.is(inbound):
			return !slices.ContainsFunc(p.incoming, func(v *incoming) bool { return v.theirs.Version.Vector.Covers(mine.Version.Vector) })
		}
		acknowledged, _ := r.copies.Among(in.from, journal)
		return !acknowledged && !slices.ContainsFunc(in.from, func(from *peer) bool { return from.Seen.Covers(mine.Version.Vector) })
	})
}

// withDatabaseCopy completes a plan, so that a journal which loses a conflict keeps the database that it was written
// for, although that has no conflict itself.
func (r *Replica) withDatabaseCopy(in *incoming, plan reconcile.Plan) (reconcile.Plan, error) {
	if plan.Copy != nil && plan.Copy.Size > 0 && r.o.Mode == Both {
		if u, role := unit.Of(in.path, r.IsDatabase); role == unit.Journal {
			copyPath := reconcile.ConflictPath(u.Root, plan.Copy)
			plan.CopyPath = copyPath + strings.TrimPrefix(in.path, u.Root)
			return plan, r.copyDatabase(u.Root, copyPath)
		}
	}
	mine := r.tree.Get(in.path)
	displaces := mine.Live() && plan.Entry != nil && !merkle.SameContent(mine, plan.Entry)
	makesCopy := plan.Copy != nil && r.tree.Get(plan.CopyPath) == nil
	if displaces && !makesCopy && r.hasUnseenJournal(in) {
		plan.Copy, plan.CopyPath = mine, reconcile.OwnCopyPath(in.path, r.self, r.catalog.Stamps.Spend())
	}
	return plan, nil
}

// copyDatabase makes a copy of a closed database, unless this node or a peer has made it already.
func (r *Replica) copyDatabase(database, copyPath string) error {
	if r.tree.Get(copyPath) != nil || r.folder.DiskAt(copyPath).Kind != 0 {
		return nil
	}
	temp := r.tempAt(copyPath) + folder.Partial
	_, err := r.folder.CopyFile(database, temp)
	if err == nil {
		err = r.flusher.Now(temp)
	}
	if err == nil {
		err = r.placer.Add("journal.database", temp, copyPath)
	}
	if err != nil {
		r.temps.RemoveOrRetry("journal.unneeded", temp)
		return fmt.Errorf("copy the database %s for its conflicting journal: %w", database, err)
	}
	r.markForScan(copyPath)
	return nil
}

// dismissJournals moves the held journals of a file to the history, before p gives that file another content.
func (r *Replica) dismissJournals(p *placer.Prepared) error {
	replaces := p.Does == placer.Create || p.Does == placer.Swap && (!p.HasOld || p.Old != p.Entry.Content)
	if !replaces || r.paths.count(onHold) == 0 && r.backups.Mismatch.Kind == 0 {
		return nil
	}
	if !r.IsDatabase(p.Path) && !r.IsDatabase(p.Content.Temp()) {
		return nil
	}
	for _, path := range unit.Companions(p.Path) {
		if r.backups.Mismatch.Kind != 0 && r.at(path).is(beingRead) { // it may yet be held
			return waitError{path}
		}
		if err := r.dismissJournal(path); err != nil {
			return fmt.Errorf("move the old journal %s to the history: %w", path, err)
		}
	}
	return nil
}

// dismissJournal moves a held file to the history, unless it has the synced content. The synced version comes later.
func (r *Replica) dismissJournal(path string) error {
	h, synced := r.at(path).held, r.tree.Get(path).Live()
	if h.ofCopy() && h.attrs == nil && synced {
		r.reinstate(path)
	}
	if h == nil || h.attrs == nil || h.attrs.Kind != merkle.File || synced && !r.holdsNew(h.change) {
		return nil
	}
	if err := r.placer.ToHistory(path); folder.IgnoreMissing(err) != nil {
		return err
	}
	if !synced {
		r.dismiss(path) // ends the hold
		return nil
	}
	h.note(&change{path: path})
	r.markChanged(path)
	r.reinstate(path)
	return nil
}

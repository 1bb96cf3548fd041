package replica

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"resonate/internal/engine/disk/inuse"
	"resonate/internal/engine/disk/placer"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/pkg/fs/safefs"
)

// SQLite applies the journal or write-ahead log beside a database to whatever file has that name. One that was written
// for another version would undo commits. So when a peer's version replaces a database, the journals that the peer does
// not know have to follow the old content: to its conflict copy, or to the history.

// journalLag is how much later than its database a journal may have been written. A later one is the winner's, unless
// it was written before the winner arrived.
const journalLag = time.Minute

// moveJournalsAlong is called with each path that is new in the tree. A rename is found and published like a user's.
func (ap *applier) moveJournalsAlong(path string, e *merkle.Entry) {
	c, isCopy := reconcile.ParseCopy(path)
	if !isCopy || e.Kind != merkle.File || c.Node != ap.self.Short() {
		return
	}
	db, latest := ap.tree.Get(c.Path), e.MTime+int64(journalLag)
	if db.Live() && db.Version.Origin().Node == ap.self && !merkle.SameContent(db, e) {
		return // the copy is a save that a crash has lost, and the journals are those of the file on disk
	}
	if db.Live() {
		latest = max(latest, ap.catalog.CurrentDisk(c.Path).CTime-1)
	}
	ap.moveJournals(c.Path, path, func(journal string, info safefs.Info) bool {
		return info.MTime <= latest && ap.isOwnJournal(journal, info)
	})
}

// moveJournals renames the chosen journals of a database to those of its conflict copy, unless a program uses them.
func (ap *applier) moveJournals(database, copyPath string, chosen func(journal string, info safefs.Info) bool) {
	for _, journal := range appfiles.Journals(database) {
		info, err := ap.root.Lstat(journal)
		if err != nil || !chosen(journal, info) {
			continue
		}
		if !ap.IsDatabase(copyPath) && !ap.IsDatabase(database) || ap.mountView.probe().Check(journal) != nil {
			return
		}
		if err := ap.placer.Direct.Rename("journal.aside", journal, copyPath+strings.TrimPrefix(journal, database)); err != nil {
			ap.log.Warn("cannot move the journal of a database to its conflict copy", "path", journal, "cause", err,
				"remedy", "move it away before you open the database")
		}
	}
}

// isOwnJournal reports whether a journal was last written on this machine, and is to be sent from here.
func (ap *applier) isOwnJournal(journal string, info safefs.Info) bool {
	synced := ap.tree.Get(journal)
	received := synced.Live() && synced.Version.Author != ap.self && (synced.MTime == info.MTime || ap.catalog.CurrentDisk(journal).MTime == info.MTime)
	return info.Kind == safefs.File && !received && ap.o.Mode == Both
}

// inOpenDatabase reports whether path belongs to a database that a program has open in the plain folder.
func (ap *applier) inOpenDatabase(path string) bool {
	database, probe := appfiles.Named(path).Root, ap.mountView.probe()
	info, err := ap.root.Lstat(database) // a header is read last: the rename of another file must not read it
	probe.NoDatabase = database == path && !appfiles.IsDatabaseSize(info.Size)
	if err != nil || probe.CheckEdit(path) == nil {
		return false
	}
	u, _ := appfiles.Of(path, ap.IsDatabase)
	return u.Kind == appfiles.SQLite
}

// dropSharedMemory is called when a peer's version e has replaced before. Either may be nil. The shared memory
// of a database goes with that. It also goes if a program in the mount still maps it, which has lost its lock: the next
// program would trust its index of the old log.
func (ap *applier) dropSharedMemory(path string, before, e *merkle.Entry) {
	database, isLog := appfiles.DatabaseOfLog(path)
	if !isLog {
		database = path
	}
	wasDatabase := !isLog && before.Live() && appfiles.IsDatabaseSize(before.Size)
	changesLog := isLog && changesCommits(before, e)
	if !wasDatabase && !changesLog || before.Live() && e.Live() && merkle.SameContent(before, e) {
		return
	}
	m, shared := ap.mountView.mount(), appfiles.SharedMemory(database)
	switch {
	case ap.ignores(path, false):
		return
	case m != nil && m.IsOpen(shared) && appfiles.IsSharedMemory(ap.root.OpenFile, shared):
		m.CutOff(shared)
	case isLog, e.Live(), ap.folder.DiskAt(database).Kind != 0:
		return
	}
	ap.placer.Direct.RemoveSharedMemory(database)
}

// changesCommits reports whether two versions of a journal, which may be nil, can differ in what they do to a database.
// An empty one, as a reader leaves it, is the same as none.
func changesCommits(before, e *merkle.Entry) bool {
	if before.Live() && e.Live() {
		return !merkle.SameContent(before, e)
	}
	return before.Live() && before.Size > 0 || e.Live() && e.Size > 0
}

// checkJournal returns why a version of a database's journal has to wait.
func (ap *applier) checkJournal(in *incoming, database string, s reconcile.Step) error {
	mine := ap.tree.Get(in.path)
	if !mine.Live() && !in.theirs.Live() {
		return nil
	}
	leadsToPut := s.Do == reconcile.DoPut || s.Do == reconcile.DoFetch && !ap.isWaiting(in.path)
	plainPut := leadsToPut && s.Plan == reconcile.Plan{Entry: in.theirs}
	if leftToPut := plainPut && in.order != nil && !in.metWriter; !leftToPut { // see checkPut
		if err := ap.checkUnused(in.path, in.theirs, ap.mountView.probe()); err != nil {
			return err
		}
	}
	if ap.mountLocks.Yields(in.path) {
		return nil
	}
	if ap.at(database).is(inbound) && (s.Do == reconcile.DoFetch || s.Do == reconcile.DoAwaitBatch) {
		return nil // the database waits for its content
	}
	if p := ap.senderWithOther(in, database); p != nil {
		return inuse.Reason{File: database, Peer: p.Label()}
	}
	if mine.Live() && reconcile.Concurrent(mine, in.theirs) && ap.at(database).is(inbound) { // see hasUnseenJournal
		return waitFor(database)
	}
	return nil
}

// senderWithOther returns the sender of a journal if it lacks a change of the database that this node has, or nil. That
// lasts as long as a program has the database open there.
func (ap *applier) senderWithOther(in *incoming, database string) *peer {
	p, db := in.announcer(), ap.tree.Get(database)
	if p == nil || !in.theirs.Live() || ap.o.Mode != Both || ap.at(database).is(onHold) || ap.ignores(database, false) {
		return nil
	}
	var lacks bool
	switch {
	case p.SendOnly && !ap.sessions.IsStore(p.ID): // it never gets the change
	case !changesCommits(ap.tree.Get(in.path), in.theirs):
	case ap.verifyUnchanged(database, in.theirs) != nil:
		lacks = true
	case reconcile.Fits(in.theirs, db):
	case ap.replication.HasOpen(p, database):
		lacks = true
	case !db.Live() || db.Version.Origin().Node != ap.self:
	case p.SendOnly: // a store leaves such a journal out
	default:
		has, _ := ap.replication.Among([]*peer{p}, database)
		lacks = !has || ap.mayPredate(in, database)
	}
	if !lacks {
		return nil
	}
	return p
}

// mayPredate reports whether a journal may be older than this node's version of its database, which its author
// is not known to have. A peer that passes the journal on may have got the database afterwards. A move changes no page.
func (ap *applier) mayPredate(in *incoming, path string) bool {
	v, database := in.theirs.Version, ap.notes.Notes.BeforeMoves(path, ap.tree.Get(path).Version)
	if database.Origin().Node != ap.self {
		return false
	}
	author := v.Origin().Node
	authorHas := author == ap.self
	if p := ap.peers[author]; p != nil && slices.Contains(in.from, p) {
		authorHas, _ = ap.replication.Among([]*peer{p}, path)
	}
	lockedAfter := v.Locked != 0 && v.Token.Compare(database.Token) > 0 // a program's lock has brought the database
	return !authorHas && !lockedAfter && !ap.members[author].Covers(database.Vector)
}

// hasUnseenJournal reports whether the database that in replaces has a journal with commits that the peer lacks. Such a
// journal remains if a program ends without closing the database.
func (ap *applier) hasUnseenJournal(in *incoming) bool {
	waited := in.metWriter && in.failed()
	announced := waited || in.order.Proven() // all versions that the peer has of the journals
	_, role := appfiles.Of(in.path, appfiles.ByName)
	if !announced || role == appfiles.Journal || in.own || ap.at(in.path).is(onHold) || ap.mountLocks.Yields(in.path) {
		return false
	}
	return slices.ContainsFunc(appfiles.Journals(in.path), func(journal string) bool {
		p, mine := ap.at(journal), ap.tree.Get(journal)
		info, err := ap.root.Lstat(journal)
		switch {
		case err != nil || info.Size == 0 || p.is(onHold) || !ap.isOwnJournal(journal, info) || !ap.IsDatabase(in.path):
			return false
		case mine == nil || !folder.SameDisk(ap.catalog.CurrentDisk(journal), info):
			return true
		case reconcile.Continues(mine, in.theirs):
			return false
		case journal == appfiles.Log(in.path) && ap.wasMadeWithoutLog(in, mine):
			return true
		case waited || p.is(inbound):
			return !slices.ContainsFunc(p.incoming, func(v *incoming) bool { return v.theirs.Version.Vector.Covers(mine.Version.Vector) })
		}
		acknowledged, _ := ap.replication.Among(in.from, journal)
		return !acknowledged && !slices.ContainsFunc(in.from, func(from *peer) bool { return from.Seen.Covers(mine.Version.Vector) })
	})
}

// wasMadeWithoutLog reports whether a third machine has changed a database without this node's log, which would stay
// beside it. That the sender has the log proves nothing then, but a version claims the logs that it was made with.
func (ap *applier) wasMadeWithoutLog(in *incoming, log *merkle.Entry) bool {
	v, written := in.theirs.Version, log.Version.Origin()
	isRelayed := func(queued *incoming) bool {
		return slices.ContainsFunc(queued.from, func(p *peer) bool { return p.ID != v.Author && !p.IsStore })
	}
	fromAuthor := len(in.from) > 0 && !isRelayed(in) && !slices.ContainsFunc(ap.at(appfiles.Log(in.path)).incoming, isRelayed)
	last, mine := ap.backlog.lastHeardOf(appfiles.Log(in.path)), ap.tree.Get(in.path)
	stays := last.Live() && log.Live() && merkle.SameContent(last, log)
	if fromAuthor || !stays || !in.theirs.Live() || v.Vector.Of(written.Node) >= written.Stamp {
		return false
	}
	return ap.backlog.lastHeardOf(reconcile.ConflictPath(in.path, mine)) == nil // else the log follows that copy
}

// withDatabaseCopy completes a plan, so that a journal which loses a conflict keeps the database that it was written
// for, although that has no conflict itself.
func (ap *applier) withDatabaseCopy(in *incoming, plan reconcile.Plan) (reconcile.Plan, error) {
	if plan.Copy != nil && plan.Copy.Size > 0 && ap.o.Mode == Both {
		if u, role := appfiles.Of(in.path, ap.IsDatabase); role == appfiles.Journal {
			copyPath := reconcile.ConflictPath(u.Root, plan.Copy)
			plan.CopyPath = copyPath + strings.TrimPrefix(in.path, u.Root)
			return plan, ap.copyDatabase(u.Root, copyPath)
		}
	}
	mine := ap.tree.Get(in.path)
	displaces := mine.Live() && plan.Entry != nil && !merkle.SameContent(mine, plan.Entry)
	makesCopy := plan.Copy != nil && ap.tree.Get(plan.CopyPath) == nil
	if displaces && !makesCopy && ap.hasUnseenJournal(in) {
		plan.Copy, plan.CopyPath = mine, reconcile.OwnCopyPath(in.path, ap.self, ap.catalog.Stamps.Spend())
	}
	return plan, nil
}

// copyDatabase makes a copy of a closed database, unless this node or a peer has made it already.
func (ap *applier) copyDatabase(database, copyPath string) error {
	if ap.tree.Get(copyPath) != nil || ap.folder.DiskAt(copyPath).Kind != 0 {
		return nil
	}
	temp := ap.tempAt(copyPath) + folder.Partial
	_, err := ap.folder.CopyFile(database, temp)
	if err == nil {
		err = ap.flusher.Now(temp)
	}
	if err == nil {
		err = ap.placer.InWritable(copyPath, func() error { return ap.placer.Direct.AddNew("journal.database", temp, copyPath) })
	}
	if err != nil {
		ap.temps.RemoveOrRetry("journal.unneeded", temp)
		return fmt.Errorf("copy the database %s for its conflicting journal: %w", database, err)
	}
	ap.markForScan(copyPath)
	return nil
}

// dismissJournals moves the held journals of a file to the history, before p gives that file another content.
func (ap *applier) dismissJournals(p *placer.Prepared) error {
	replaces := p.Does == placer.Create || p.Does == placer.Swap && (!p.HasOld || p.Old != p.Entry.Content)
	if !replaces || ap.paths.count(onHold) == 0 && ap.backups.Mismatch.Kind == 0 {
		return nil
	}
	if !ap.IsDatabase(p.Path) && !ap.IsDatabase(p.Content.Temp()) {
		return nil
	}
	for _, path := range appfiles.Journals(p.Path) {
		if ap.backups.Mismatch.Kind != 0 && ap.at(path).is(beingRead) { // it may yet be held
			return waitFor(path)
		}
		if err := ap.dismissJournal(path); err != nil {
			return fmt.Errorf("move the old journal %s to the history: %w", path, err)
		}
	}
	return nil
}

// dismissJournal moves a held file to the history, unless it has the synced content. The synced version comes later.
func (ap *applier) dismissJournal(path string) error {
	h, synced := ap.at(path).held, ap.tree.Get(path).Live()
	if h.ofCopy() && h.attrs == nil && synced {
		ap.backlog.reinstate(path)
	}
	if h == nil || h.attrs == nil || h.attrs.Kind != merkle.File || synced && !ap.holdsNew(h.change) {
		return nil
	}
	if err := ap.placer.ToHistory(path); folder.IgnoreMissing(err) != nil {
		return err
	}
	if !synced {
		ap.dismiss(path) // ends the hold
		return nil
	}
	h.note(&change{path: path})
	ap.markChanged(path)
	ap.backlog.reinstate(path)
	return nil
}

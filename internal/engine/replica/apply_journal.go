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

// SQLite applies a journal or write-ahead log to whatever database file is beside it. A journal that was written for
// another version of the database would undo commits or corrupt it. But the files are synced as separate paths, so this
// file keeps them together:
//
//   - When a peer's version replaces a database, the journals that the peer has not seen follow the old content,
//     to its conflict copy or to the history (moveJournals, dismissJournals).
//   - A peer's journal waits while its sender has another version of the database (checkJournal).
//   - A journal that loses a conflict gets a copy of its database (withDatabaseCopy).

// journalLag is how much newer than a conflict copy a journal may be, and still belong to that copy. A newer journal
// belongs to the winning database, unless it was written before the winner arrived.
const journalLag = time.Minute

// moveJournalsAlong is called with each path that is new in the tree. If e is a conflict copy of this node's version of
// a database, it moves the journals of that version to the copy. The scanner then finds those renames like a user's.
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

// moveJournals renames the journals of database that chosen selects, so that they belong to the conflict copy at
// copyPath. It stops at the first journal that a program has open.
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

// isOwnJournal reports whether a journal was last written on this machine, and this node both sends and receives.
func (ap *applier) isOwnJournal(journal string, info safefs.Info) bool {
	synced := ap.tree.Get(journal)
	received := synced.Live() && synced.Version.Author != ap.self && (synced.MTime == info.MTime || ap.catalog.CurrentDisk(journal).MTime == info.MTime)
	return info.Kind == safefs.File && !received && ap.o.Mode == Both
}

// inOpenDatabase reports whether path is an SQLite database or its journal, and a program has the database open outside
// the mount.
func (ap *applier) inOpenDatabase(path string) bool {
	database, probe := appfiles.Named(path).Root, ap.mountView.probe()
	info, err := ap.root.Lstat(database) // the size comes first, so that other files are not opened to read a header
	probe.NoDatabase = database == path && !appfiles.IsDatabaseSize(info.Size)
	if err != nil || probe.CheckEdit(path) == nil {
		return false
	}
	u, _ := appfiles.Of(path, ap.IsDatabase)
	return u.Kind == appfiles.SQLite
}

// dropSharedMemory removes the -shm file of a database after a peer's version e has replaced before at path, which is
// the database or its log. Either entry may be nil.
//
// The file is removed if the database was deleted. It is also removed if a program in the mount still maps it after
// losing its lock, because the next program would trust the file's index of the old log.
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

// changesCommits reports whether two versions of a journal, which may be nil, can have different effects on a database.
// An empty journal, as a reader leaves it, is the same as none.
func changesCommits(before, e *merkle.Entry) bool {
	if before.Live() && e.Live() {
		return !merkle.SameContent(before, e)
	}
	return before.Live() && before.Size > 0 || e.Live() && e.Size > 0
}

// checkJournal returns an error if in, a version of a journal of database, has to wait: for a program that has it open,
// for its sender to get this node's database, or for the database's own incoming version.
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

// senderWithOther returns the sender of the journal in if that peer lacks a change of the database that this node has,
// and otherwise nil. The journal then does not fit the database here. This can last as long as a program has the
// database open on the sender.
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

// mayPredate reports whether the journal in may have been written before its author got this node's version of the
// database at path. It is not enough that the sender has that version, because a peer that relays the journal may have
// got the database afterwards. Renames of the database do not count, since they change no page.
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

// hasUnseenJournal reports whether the database that in replaces has a local journal with commits that the sender has
// not seen. A program leaves such a journal if it exits without closing the database.
func (ap *applier) hasUnseenJournal(in *incoming) bool {
	waited := in.metWriter && in.failed()
	announced := waited || in.order.Proven() // the peer has announced all its versions of the journals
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

// wasMadeWithoutLog reports whether in is a relayed version of a database whose author had not seen log, this node's
// write-ahead log, which would stay beside it. That the relaying peer has the log proves nothing. So this checks the
// version's vector, which includes the logs that its author had.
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
	return ap.backlog.lastHeardOf(reconcile.ConflictPath(in.path, mine)) == nil // the log would move to that copy
}

// withDatabaseCopy extends plan so that no journal is separated from its database. A journal that loses a conflict gets
// a copy of the database beside its own copy. A database that is replaced while it has an unseen journal becomes a
// conflict copy, even if it has no conflict itself.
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

// dismissJournals moves a database's journals whose local changes are held back to the history, before p gives the
// database another content.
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

// dismissJournal moves the database journal at path to the history if its local change is held back, unless it has the
// synced content. If the journal has a synced version, that is fetched afterwards.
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
		ap.dismiss(path) // forgets the held change
		return nil
	}
	h.note(&change{path: path})
	ap.markChanged(path)
	ap.backlog.reinstate(path)
	return nil
}

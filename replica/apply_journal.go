package replica

import (
	"fmt"
	"strings"
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/internal/sqlitefile"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/placer"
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
	if !isCopy || e.Kind != merkle.File || c.Node != r.self.Short() || r.o.Mode != Both {
		return
	}
	db, latest := r.tree.Get(c.Path), e.MTime+int64(journalLag)
	if db.Live() && db.Version.Origin().Node == r.self && !merkle.SameContent(db, e) {
		return // the copy is a save that a crash has lost, and the journals are those of the file on disk
	}
	if db.Live() {
		latest = max(latest, r.catalog.CurrentDisk(c.Path).CTime-1)
	}
	for _, journal := range sqlitefile.Journals(c.Path) {
		info, err := r.root.Lstat(journal)
		if err != nil || info.Kind != beneath.File || info.MTime > latest {
			continue
		}
		if synced := r.tree.Get(journal); synced.Live() && synced.Version.Author != r.self && synced.MTime == info.MTime {
			continue
		}
		if err := r.root.Move("journal.aside", journal, path+strings.TrimPrefix(journal, c.Path)); err != nil {
			r.log.Warn("cannot move the journal of a database to its conflict copy", "path", journal, "cause", err,
				"remedy", "move it away before you open the database")
		}
	}
}

// dismissJournals moves the held journals of a file to the history, before p gives that file another content.
func (r *Replica) dismissJournals(p *placer.Prepared) error {
	replaces := p.Does == placer.Create || p.Does == placer.Swap && (!p.HasOld || p.Old != p.Entry.Content)
	if !replaces || r.paths.count(onHold) == 0 && r.backups.Mismatch.Kind == 0 {
		return nil
	}
	for _, path := range sqlitefile.Companions(p.Path) {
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
	if err := r.inWritable(path, func() error { return r.temps.Archive(path, path) }); folder.IgnoreMissing(err) != nil {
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

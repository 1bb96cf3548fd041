package replica

import (
	"time"

	"resonate/beneath"
	"resonate/internal/sqlitefile"
	"resonate/merkle"
	"resonate/reconcile"
)

// SQLite applies the journal beside a database to whatever file has that name. So when this node's version of a
// database loses a conflict, the journal of its unfinished transaction has to go with it. It would undo the winner's
// commits.

// journalLag is how much later than its database a journal may have been written. A later one is the winner's.
const journalLag = time.Minute

// moveJournalAlong is called with each path that is new in the tree. The rename is found and published like a user's.
func (r *Replica) moveJournalAlong(path string, e *merkle.Entry) {
	c, isCopy := reconcile.ParseCopy(path)
	if !isCopy || e.Kind != merkle.File || c.Node != r.self.Short() || r.o.Mode != Both {
		return
	}
	journal := sqlitefile.Journal(c.Path)
	info, err := r.root.Lstat(journal)
	if err != nil || info.Kind != beneath.File || info.MTime > e.MTime+int64(journalLag) {
		return
	}
	if synced := r.tree.Get(journal); synced.Live() && synced.Version.Author != r.self && synced.MTime == info.MTime {
		return
	}
	if err := r.root.Move("journal.aside", journal, sqlitefile.Journal(path)); err != nil {
		r.log.Warn("cannot move the journal of a database to its conflict copy", "path", journal, "cause", err,
			"remedy", "move it away before you open the database")
	}
}

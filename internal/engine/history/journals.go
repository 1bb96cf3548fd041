package history

import (
	"context"
	"maps"
	"slices"
	"time"

	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// SQLite applies a journal to whatever file has the database's name. So a database is restored with the journals that
// it had then, and without any other.

// together is how far apart the audit may show the changes of a database and its journal that were made as one.
const together = time.Second

// A Fetched is a version in a temporary file. Attrs is as for Host.Put.
type Fetched struct {
	Temp, Path string
	Attrs      *merkle.Attributes
	IsCurrent  bool // it is a copy of the file in the folder
}

// withJournalPaths returns paths with the journals of those that may be databases.
func (r *Restorer) withJournalPaths(paths pathSet) pathSet {
	all := maps.Clone(paths)
	for path := range paths {
		if path == "" || r.onDisk(path) != 0 && !r.isDatabase(path) {
			continue
		}
		for _, journal := range appfiles.Journals(path) {
			if folder.Allowed(journal) == nil { // its name may be too long
				all[journal] = true
			}
		}
	}
	return all
}

func (r *Restorer) isDatabase(path string) bool {
	return appfiles.IsDatabase(r.Folder.Root.OpenFile)(path)
}

// databaseFor returns the database in the folder whose journal is at path, or else path.
func (r *Restorer) databaseFor(path string) string {
	if u, role := appfiles.Of(path, r.isDatabase); role == appfiles.Journal && r.onDisk(path) != 0 {
		return u.Root
	}
	return path
}

// withJournals makes the wishes for the files of each database one. undoes is as in a request.
func (j *restoring) withJournals(ctx context.Context, c *chooser, wishes []restoreTarget, undoes bool) []restoreTarget {
	byPath, databases := make(map[string]restoreTarget), make(map[string]bool)
	for _, w := range wishes {
		byPath[w.path] = w
	}
	for _, path := range slices.Concat(slices.Collect(maps.Keys(byPath)), c.paths()) {
		database := appfiles.Named(path).Root
		_, wished := byPath[database]
		if appfiles.Named(path).Kind == appfiles.SQLite && (database != path || (wished || path == j.top) && c.knowsJournalOf(path)) {
			databases[database] = true
		}
	}
	for _, database := range slices.Sorted(maps.Keys(databases)) {
		j.unite(ctx, database, byPath, j.timeOf(ctx, byPath[database]), undoes && database == j.top)
	}
	if len(databases) == 0 {
		return wishes
	}
	wishes = wishes[:0]
	for _, path := range slices.Sorted(maps.Keys(byPath)) {
		wishes = append(wishes, byPath[path])
	}
	return wishes
}

// timeOf returns the time whose journals belong to the wish for a database. That is the time of the restore, unless
// this names a version that a peer has displaced later than this machine.
func (j *restoring) timeOf(ctx context.Context, w restoreTarget) time.Time {
	if j.at.IsZero() || !w.at.IsZero() || w.kind != merkle.File || len(w.candidates) == 0 {
		return j.at
	}
	states := j.chooser.past.of(w.path)
	content, err := j.hash(ctx, w.candidates[0])
	for i, at := states.at(j.at), j.at; i >= 0 && err == nil; i-- {
		if states[i].content == content {
			return at
		}
		at = states[i].since.Add(-time.Nanosecond)
	}
	return j.at
}

// unite is withJournals for one file that may be a database. undoes says that its own last change is to be undone.
func (j *restoring) unite(
	ctx context.Context, database string, wishes map[string]restoreTarget, at time.Time, undoes bool,
) {
	c := j.chooser
	w, replaced := wishes[database]
	if commit := c.lastCommit(database); undoes && !commit.IsZero() && j.isDatabase(database) {
		at, replaced = commit.Add(-listedTo), false
	}
	if !replaced {
		w, _ = c.unchanged(database)
	}
	hasWish := func(path string) bool { _, ok := wishes[path]; return ok }
	concerned := replaced || !at.IsZero() && c.only.covers(database) || slices.ContainsFunc(appfiles.Journals(database), hasWish)
	if !concerned || len(w.candidates) == 0 && !replaced || w.kind == merkle.Dir {
		return
	}
	if len(w.candidates) > 0 && !j.mayBeDatabase(ctx, w.candidates[0]) || len(w.candidates) == 0 && !j.isDatabase(database) {
		return
	}
	w.isDatabase = true
	differs := replaced
	for _, path := range appfiles.Journals(database) {
		journal, wanted := wishes[path]
		delete(wishes, path)
		switch {
		case len(w.candidates) == 0, !replaced && !at.IsZero() && !c.wasAsNow(w, at):
			continue
		case !at.IsZero():
			journal, wanted = c.journalAt(path, database, at, replaced)
		case replaced:
			journal, wanted = c.journalBefore(path, w)
		case !wanted:
			journal, wanted = c.unchanged(path)
		}
		if wanted = wanted && !journal.isSpent(w); wanted {
			w.journals = append(w.journals, journal)
		}
		differs = differs || wanted && !journal.stays || !wanted && c.onDisk(path) != 0
	}
	if delete(wishes, database); differs {
		wishes[database] = w
	}
}

// knowsJournalOf reports whether a file has or had one with the name of a journal beside it.
func (c *chooser) knowsJournalOf(database string) bool {
	return slices.ContainsFunc(appfiles.Journals(database), func(path string) bool {
		return len(c.versions[path])+len(c.past.of(path))+len(c.store.byPath[path]) > 0 || c.onDisk(path) != 0
	})
}

// unchanged returns the wish for a file as it is in the folder, if it is there.
func (c *chooser) unchanged(path string) (restoreTarget, bool) {
	v, ok := c.inFolder(path)
	if !ok {
		return restoreTarget{path: path}, false
	}
	v.Path = path
	return restoreTarget{path: path, kind: merkle.File, candidates: []version{v}, stays: true}, true
}

// wasAsNow reports whether a file that stays had its present content at a time.
func (c *chooser) wasAsNow(w restoreTarget, at time.Time) bool {
	states := c.past.of(w.path)
	if i := states.at(at); i >= 0 && states[i].live() {
		return states[i].content == states[len(states)-1].content
	}
	return !w.candidates[0].datedAfter(at)
}

// lastCommit returns when the log of a database has changed, if that is the last change of the two. Else it is zero.
func (c *chooser) lastCommit(database string) time.Time {
	own, _ := c.past.of(database).last()
	log, _ := c.past.of(appfiles.Log(database)).last()
	if v, ok := c.inFolder(appfiles.Log(database)); !ok || v.Size == 0 || !log.live() || log.since.Sub(own.since) < together {
		return time.Time{}
	}
	return log.since
}

// journalAt returns the wish for the journal that a database had at a time, if it had one.
func (c *chooser) journalAt(path, database string, at time.Time, replaced bool) (restoreTarget, bool) {
	states, own := c.past.of(path), c.past.of(database)
	i, k := states.at(at), own.at(at)
	if i >= 0 && k >= 0 && i+1 < len(states) && own[k].since.After(states[i].since) && states[i+1].since.Sub(own[k].since) < together {
		i, at = i+1, states[i+1].since // the database changes first, and its journal was about to follow
	}
	if w, ok := c.versionAt(path, at); ok {
		w.proven = i >= 0
		return w, w.content != auditHash(nil)
	}
	w, there := c.unchanged(path)
	return w, there && (i >= 0 && states[i].live() || !replaced && !w.candidates[0].datedAfter(at))
}

// journalBefore returns the wish for the journal that a database had before the change that its wish undoes.
func (c *chooser) journalBefore(path string, database restoreTarget) (restoreTarget, bool) {
	last, _ := c.past.of(path).last()
	deleted := c.onDisk(database.path) == 0
	if w, there := c.unchanged(path); there && (deleted || !last.since.IsZero() && database.when.Sub(last.since) > together) {
		return w, true
	}
	w := c.previous(path)
	wasThere := w.since.Before(database.when) && database.when.Sub(w.when) < pauseOfDeletion
	w.undoesLog = !deleted
	return w, len(w.candidates) > 0 && wasThere
}

// isSpent reports whether the wish for a journal is for one that is no newer than its database. SQLite has deleted that
// after a commit, and would undo the commit if it came back. A log with the same time is not spent: a commit may have
// followed a checkpoint within one tick of the disk's clock.
func (w *restoreTarget) isSpent(database restoreTarget) bool {
	if w.stays || w.proven || len(w.candidates) == 0 {
		return false
	}
	order := w.candidates[0].MTime.Compare(database.candidates[0].MTime)
	return order < 0 || order == 0 && w.path != appfiles.Log(database.path)
}

// mayBeDatabase reports whether a version has the header of a database, or cannot be had.
func (j *restoring) mayBeDatabase(ctx context.Context, v version) bool {
	if v.kind != merkle.File {
		return false
	}
	if v.from == nil && j.isDatabase(v.File) {
		return true
	}
	temp := j.Folder.TempName()                                         // a peer has it, or it may be stored as a difference
	defer func() { _ = j.Folder.Root.Remove("restore.remove", temp) }() // else the next start does
	_, _, err := j.fetch(ctx, v, temp, false)
	return err != nil || j.isDatabase(temp)
}

// putDatabase is put for a database with its journals.
func (j *restoring) putDatabase(ctx context.Context, w restoreTarget) (restoreTarget, error) {
	var files []Fetched
	var versions []version
	defer func() {
		for _, f := range files {
			_ = j.Folder.Root.Remove("restore.remove", f.Temp) // else the next start does
		}
	}()
	for _, part := range append([]restoreTarget{w}, w.journals...) {
		v, f, err := j.fetchWanted(ctx, part)
		switch {
		case err != nil:
			return part, err
		case part.undoesLog && j.Host.HasCommits(w.path, f.Temp): // the last change was its checkpoint
			_ = j.Folder.Root.Remove("restore.remove", f.Temp) // else the next start does
		default:
			files, versions = append(files, f), append(versions, v)
		}
	}
	err := j.Host.PutDatabase(ctx, files[0], files[1:])
	if files = nil; err == nil {
		j.done = append(j.done, versions...)
	}
	return w, err
}

package history

import (
	"context"
	"slices"

	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// withoutSpentJournals drops the journals that are no newer than their databases. SQLite has deleted those after a
// commit, and would undo that if they came back. A journal that the user names is restored.
func (j *restoring) withoutSpentJournals(ctx context.Context, wishes []wish) []wish {
	restored := make(map[string]version)
	for _, w := range wishes {
		if len(w.candidates) > 0 {
			restored[w.path] = w.candidates[0]
		}
	}
	return slices.DeleteFunc(wishes, func(w wish) bool {
		u, role := appfiles.Of(w.path, appfiles.ByName)
		if role != appfiles.Journal || w.path == j.top {
			return false
		}
		database, exists := restored[u.Root]
		if !exists {
			database, exists = j.inFolder(u.Root)
		}
		spent := exists && database.kind == merkle.File && !restored[w.path].MTime.After(database.MTime)
		return spent && j.mayBeDatabase(ctx, database)
	})
}

// mayBeDatabase reports whether a version has the header of a database, or cannot be had.
func (j *restoring) mayBeDatabase(ctx context.Context, v version) bool {
	isDatabase := appfiles.IsDatabase(j.Folder.Root.OpenFile)
	if v.from == nil && isDatabase(v.File) {
		return true
	}
	temp := j.Folder.TempName()                                         // a peer has it, or it may be stored as a difference
	defer func() { _ = j.Folder.Root.Remove("restore.remove", temp) }() // else the next start does
	_, _, err := j.fetch(ctx, new(wish), v, temp)
	return err != nil || isDatabase(temp)
}

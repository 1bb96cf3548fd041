package history

import (
	"slices"

	"resonate/internal/sqlitefile"
	"resonate/merkle"
)

// withoutSpentJournals drops the journals that are no newer than their databases. SQLite has deleted those after a
// commit, and would undo that if they came back. A journal that the user names is restored.
func (j *restoring) withoutSpentJournals(wishes []wish) []wish {
	restored := make(map[string]version)
	for _, w := range wishes {
		if len(w.candidates) > 0 {
			restored[w.path] = w.candidates[0]
		}
	}
	return slices.DeleteFunc(wishes, func(w wish) bool {
		path := sqlitefile.DatabaseOf(w.path)
		if path == w.path || w.path == j.top {
			return false
		}
		database, exists := restored[path]
		if !exists {
			database, exists = j.inFolder(path)
		}
		return exists && database.kind == merkle.File && sqlitefile.HasDatabaseSize(database.Size) &&
			!restored[w.path].MTime.After(database.MTime)
	})
}

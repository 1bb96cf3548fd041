package reconcile

import "resonate/merkle"

// Continues reports whether database is another node's checkpoint of an earlier version of a write-ahead log, as a
// reader makes it when it closes it. The log's author has changed neither the database since, nor begun a new log.
// So the log still has all the pages that the checkpoint has written, and fits the database with or without them.
func Continues(log, database *merkle.Entry) bool {
	if !log.Live() || !database.Live() {
		return false
	}
	copied, last := database.Version.Origin(), log.Version.Origin()
	byReader := database.Version.Author != copied.Node && database.Version.Vector.Of(copied.Node) == copied.Stamp
	return byReader && last.Node == copied.Node && last.Stamp > copied.Stamp && !createdSince(log, database)
}

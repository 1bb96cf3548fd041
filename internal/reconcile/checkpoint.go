package reconcile

import "resonate/merkle"

// SQLite applies a write-ahead log to whatever file has the name of its database. So each version of a log says what it
// was written on: merkle.WALBase. A log without a basis may still fit, but nothing shows that.

// WithBasis returns log, a new version of a write-ahead log, with its basis. before is the previous version, or nil,
// and database the version on the same disk.
func WithBasis(log, before, database *merkle.Entry) *merkle.Entry {
	v := log.Version
	v.Basis = &merkle.WALBase{Database: database.Version.Vector}
	switch isNewFile := v.Replaced == (merkle.Component{Node: v.Author, Stamp: v.Stamp}); {
	case !before.Live():
	case merkle.SameContent(before, log):
		v.Basis = before.Version.Basis
	case !isNewFile:
		if earlier := before.Version.Basis; earlier != nil {
			v.Basis.Logs = earlier.Logs
		}
		v.Basis.Logs = v.Basis.Logs.With(before.Version.Origin().Node, before.Version.Origin().Stamp)
	}
	return log.WithVersion(v)
}

// Fits reports whether the author of a log had that version of the database, or has no need of it.
func Fits(log, database *merkle.Entry) bool {
	if !log.Live() || !database.Live() || log.Version.Basis == nil {
		return false
	}
	return log.Version.Basis.Database.Covers(database.Version.Vector) || Continues(log, database)
}

// Continues reports whether database is the checkpoint of an earlier version of a log, which the log's author lacked.
// The log still has all the pages that the checkpoint has written, and so fits the database with or without them.
func Continues(log, database *merkle.Entry) bool {
	if !log.Live() || !database.Live() || log.Version.Basis == nil {
		return false
	}
	basis, copied := log.Version.Basis, database.Version.Content
	return basis.Database.Of(copied.Node) < copied.Stamp && copied.Stamp <= basis.Logs.Of(copied.Node)
}

// HasOnlyCommitsOf reports whether all the commits in a version of a log, which may be nil, were made on one node.
func HasOnlyCommitsOf(node merkle.NodeID, log *merkle.Entry) bool {
	return !log.Live() || log.Size == 0 || log.Version.Origin().Node == node
}

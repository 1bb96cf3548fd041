package replica

import "slices"

// This file makes a version wait while a new node may have the same file: see approvals_adopt.go.

// leader returns the announcer of a version whose equal this node may have without knowing it yet, or nil.
func (pl *planner) leader(in *incoming) *peer {
	dir := in.path
	if !in.theirs.IsDir() {
		dir = dirOf(dir)
	}
	i := slices.IndexFunc(in.from, func(p *peer) bool { return p.Leads(dir) })
	if i < 0 || !in.theirs.Live() || in.inProgress() || in.inBatch != nil || !pl.allows(adoptEqual, in.path) {
		return nil
	}
	return in.from[i]
}

// unreadOwnFiles returns the directory that has to be listed and read before such a version goes on. in may be nil.
func (pl *planner) unreadOwnFiles(in *incoming) (dir string, unread bool) {
	if in == nil || in.edit || pl.leader(in) == nil {
		return "", false
	}
	for _, dir := range [...]string{in.path, dirOf(in.path)} {
		h, isDir := pl.at(dir).hashing, dir != in.path || in.theirs.IsDir()
		if h != nil && h.dir != nil || isDir && !pl.catalog.Scanned() && pl.unknown(dir) {
			return dir, true
		}
	}
	return "", false
}

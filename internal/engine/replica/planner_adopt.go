package replica

import "slices"

// This file makes an incoming version wait until a new node has read its own file at that path, which may be equal.
// approvals_adopt.go explains adoption.

// leader returns a peer that has announced in, and whose versions this new node takes over (adopts) for its own equal
// files instead of publishing them: see session.Peer.Leads. It returns nil if there is none, or in cannot be adopted.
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

// unreadOwnFiles returns the local directory that has to be listed and read before it is known whether this node
// already has a file that equals in. unread is false if there is none, or in is nil.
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

package lockservice

// This file tells the engine when no other node could hold or want a lock.

// Uncontested reports whether this node is the only voter, no member is connected, and no lock is held or requested.
func (d *Service) Uncontested() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.server != nil && len(d.status.Voters) == 1 && len(d.links) == 0 && d.table.Vacant()
}

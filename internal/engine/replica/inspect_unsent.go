package replica

import (
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// localChanges returns the files, links and deletions that are not in the tree yet, and whether each is a deletion. It
// includes the changed files that are unread: because they are open, wait for their turn, or cannot be read. A new
// directory stands for its files until they are read.
func (ip *inspector) localChanges() map[string]bool {
	deleted := make(map[string]bool)
	add := func(path string, c *change) {
		if c.attrs == nil || c.attrs.Kind != merkle.Dir {
			deleted[path] = c.attrs == nil
		}
	}
	addUnread := func(path string, info safefs.Info) {
		d := ip.catalog.LastDisk(path)
		if info.Kind == safefs.File && (d.Kind != merkle.File || d.Size != info.Size || d.MTime != info.MTime) {
			deleted[path] = false
		}
	}
	for path, h := range ip.paths.holds() {
		add(path, h.change)
	}
	for path, p := range ip.paths.with(changedHere) {
		add(path, p.change)
	}
	for path, p := range ip.paths.with(beingRead) {
		if addUnread(path, p.hashing.info); p.hashing.dir != nil {
			deleted[path] = false
		}
	}
	unread := append(ip.watcher.Delayed(), ip.scanner.unfinished.Waiting()...)
	for path := range ip.paths.with(troubled) {
		if ip.unreadable(path) || ip.inUse(path) {
			unread = append(unread, path)
		}
	}
	for _, path := range unread {
		if info, err := ip.root.Lstat(path); err == nil && !ip.catalog.Ignores(path, false) {
			addUnread(path, info)
		}
	}
	return deleted
}

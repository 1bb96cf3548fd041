package replica

import (
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// This file lists the local changes that no peer knows yet, which the status shows as "only on this machine".

// maxUnreadListed limits how many unread files localChanges lists by name, which keeps a status quick during a large
// first scan.
const maxUnreadListed = 10_000

// localChanges returns the files, links and deletions that are not in the tree yet, and whether each is a deletion. It
// includes the changed files that are unread: because they are open, wait for their turn, or cannot be read. more
// counts the unread files of new directories that it leaves out, beyond maxUnreadListed.
func (ip *inspector) localChanges() (deleted map[string]bool, more int) {
	deleted = make(map[string]bool)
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
		addUnread(path, p.hashing.info)
		if d := p.hashing.dir; d != nil && len(deleted) >= maxUnreadListed {
			more += len(d.files) + len(d.others)
			continue
		}
		for _, file := range p.hashing.unread() {
			if !ip.catalog.Ignores(file.path, false) {
				deleted[file.path] = false
			}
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
	return deleted, more
}

package replica

import (
	"path"
	"path/filepath"
	"time"

	"resonate/merkle"
)

// A deployment often fills a new directory, and then switches a link to it or renames it into place. Peers must not see
// the switch before the contents. So a link, and the rename of a directory whose name is taken over, wait for the new
// entries below one path. This file finds that path for a link, and lists the new entries that this node has not
// published yet.

// maxLinkChain is how many links in a row linkTarget follows.
const maxLinkChain = 8

// linkTarget returns the path in the folder that the link will lead to once it has the attributes attrs. It returns ""
// if that is outside the folder, or attrs are not those of a link. It follows further links by their newest known
// versions, and does not read the disk.
func linkTarget(ld *ledger, link string, attrs *merkle.Attributes) (target string) {
	for range maxLinkChain {
		if attrs == nil || attrs.Kind != merkle.Symlink {
			return target
		}
		target = path.Join(dirOf(link), attrs.Target)
		if path.IsAbs(attrs.Target) { // the servers of one site usually have the folder at the same path
			inFolder, _ := filepath.Rel(ld.root.Name(), filepath.FromSlash(attrs.Target))
			target = filepath.ToSlash(inFolder)
		}
		if target == "." || !filepath.IsLocal(target) {
			return ""
		}
		link, attrs = target, nil
		switch p, synced := ld.at(link), ld.tree.Get(link); {
		case p.change != nil:
			attrs = p.change.attrs
		case p.last() != nil:
			attrs = &p.last().theirs.Attributes
		case synced != nil:
			attrs = &synced.Attributes
		}
	}
	return ""
}

// syncedTarget is linkTarget for the synced version of a path.
func syncedTarget(ld *ledger, link string) string {
	if ld.tree.Kind(link) != merkle.Symlink {
		return ""
	}
	return linkTarget(ld, link, &ld.tree.Get(link).Attributes)
}

// newEntries has, for each path, the oldest unpublished new entry at or below it.
type newEntries struct {
	ld     *ledger
	oldest map[string]newEntry
}

type newEntry struct {
	path  string
	since time.Time
}

// listNewEntries lists the new entries that are not published yet. It leaves out files that are still open or keep
// changing, links, which could wait for each other, and the changes of a command, which are sent as one batch.
func listNewEntries(ld *ledger) *newEntries {
	n, now := &newEntries{ld, make(map[string]newEntry)}, time.Now()
	add := func(path string, isDir bool, ctime int64) {
		e := newEntry{path, time.Unix(0, ctime)}
		if isDir || e.since.After(now) { // each new name changes a directory's ctime, and a disk's clock may be ahead
			e.since = ld.unpacking.Covering(path).Began()
		}
		for ; path != ""; path = dirOf(path) {
			if known, ok := n.oldest[path]; ok && !known.since.After(e.since) {
				return
			}
			n.oldest[path] = e
		}
	}
	for path, c := range ld.paths.changes() {
		if c.attrs != nil && c.attrs.Kind != merkle.Symlink && !c.ofCommand && !ld.tree.Get(path).Live() {
			add(path, c.attrs.Kind == merkle.Dir, c.disk.CTime)
		}
	}
	for path, h := range ld.paths.hashings() {
		if h.dir != nil || h.until.IsZero() && !ld.tree.Get(path).Live() {
			add(path, h.dir != nil, h.info.CTime)
		}
	}
	return n
}

// before returns an unpublished entry at or below top that already existed at the time at, or "". Later entries do not
// count, since a directory may grow for ever. If top is in a new directory that is still unread, it has no state of its
// own, and before returns that directory.
func (n *newEntries) before(top string, at time.Time) string {
	if e, ok := n.oldest[top]; ok && !e.since.After(at) {
		return e.path
	}
	if dir := dirOf(top); n.ld.paths.inUnreadDir(top) && !n.ld.tree.Get(top).Live() {
		return dir
	}
	return ""
}

package replica

import (
	"crypto/rand"
	"slices"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/state/catalog"
	"resonate/merkle"
	"resonate/watcher"
)

// A write through one hard link changes all names of the file, but raises an event for only one. This file extends the
// scan (scan_path.go) to the other names, and gives all of them one link ID: see package hardlinks.

// joinLinks handles the new changes of files with several names. It gives the names of each file one link ID, and
// copies the change to the names that have none. If a file's other names are not known, one pass over all records finds
// them by inode.
func (sc *scanner) joinLinks() {
	if sc.o.Mode == Receive {
		return // local hard links are not published
	}
	names := make(map[uint64][]string) // by inode
	found := make(map[uint64]*change)
	fresh := make(map[*change]bool) // the other changes are older, and may be stale
	unknown := false
	for _, c := range sc.paths.changes() {
		if c.links < 2 || c.attrs == nil || c.joined {
			continue
		}
		if c.joined = true; sc.readAsRecorded(c) {
			continue
		}
		fresh[c] = true
		inode := c.disk.Inode
		names[inode] = append(names[inode], c.path)
		found[inode] = c
		siblings := sc.links.Siblings(c.path)
		if sc.catalog.CurrentDisk(c.path).Inode != inode || len(siblings) == 0 {
			unknown = true
		}
		names[inode] = append(names[inode], siblings...)
	}
	if len(found) == 0 {
		return
	}
	if unknown {
		for path, rec := range sc.catalog.RecordsWhere(func(rec *catalog.Record) bool { return found[rec.Inode] != nil && rec.Kind == merkle.File }) {
			names[rec.Inode] = append(names[rec.Inode], path)
		}
	}
	for path, c := range sc.paths.changes() { // new names whose changes wait, and that have no record yet
		if !fresh[c] && c.attrs != nil && found[c.disk.Inode] != nil {
			names[c.disk.Inode] = append(names[c.disk.Inode], path)
		}
	}
	for inode, paths := range names {
		slices.Sort(paths)
		sc.joinLink(found[inode], slices.Compact(paths), fresh)
	}
}

// readAsRecorded reports whether c only results from reading an unchanged hard-linked file again. No user has made a
// link then. If names with different link IDs share the inode, repairMetadata is about to separate them.
func (sc *scanner) readAsRecorded(c *change) bool {
	mine, disk := sc.tree.Get(c.path), sc.catalog.CurrentDisk(c.path)
	return mine.Live() && !mine.Link.IsZero() && mine.Content == c.attrs.Content && disk.Inode == c.disk.Inode && disk.Size == c.disk.Size &&
		disk.MTime == c.disk.MTime && disk.Mode == c.disk.Mode && disk.XattrHash == c.disk.XattrHash && disk.Owner == c.disk.Owner
}

// joinLink gives the same link ID and the change c to all paths, which are names of one file. It keeps an ID that one
// of them has already. The changes in fresh are as new as c, so they get only the ID and the mtime.
func (sc *scanner) joinLink(c *change, paths []string, fresh map[*change]bool) {
	var id merkle.Hash
	for _, path := range paths {
		if e := sc.tree.Get(path); e.Live() && id.IsZero() && sc.catalog.CurrentDisk(path).Inode == c.disk.Inode {
			id = e.Link
			// A new name gets the synced mtime too, which this disk may have rounded. Peers link only equal entries.
			c.attrs.MTime = sc.metadata.UnroundedMTime(path, c.attrs, c.disk.MTime)
		}
	}
	if id.IsZero() {
		id = sc.links.SharedID(paths)
	}
	if id.IsZero() {
		rand.Read(id[:])
	}
	for _, path := range paths {
		switch own := sc.at(path).change; {
		case own != nil && own.attrs != nil && own.disk.Inode == c.disk.Inode && fresh[own]:
			own.attrs.Link, own.attrs.MTime = id, c.attrs.MTime
		case own != nil && own.attrs != nil && own.disk.Inode == c.disk.Inode:
			sc.copyChangeTo(path, c, id)
		case own == nil && sc.at(path).hashing == nil && sc.at(path).held == nil:
			sc.copyChangeTo(path, c, id)
		}
	}
}

// copyChangeTo gives path, another name of c's file, a copy of c with the link ID id. If the copy might be wrong, as
// when the file has changed again, it scans path instead.
func (sc *scanner) copyChangeTo(path string, c *change, id merkle.Hash) {
	info, err := sc.root.Lstat(path)
	if err != nil || info.Inode != c.disk.Inode || info.MTime != c.disk.MTime || info.Size != c.disk.Size {
		sc.scanPath(path, c.trigger)
		return
	}
	mine := sc.tree.Get(path)
	alike := &change{path: path, disk: c.disk, ctime: info.CTime, links: c.links, joined: true, trigger: c.trigger, blocks: c.blocks, data: c.data}
	switch {
	case mine.Live() && mine.Kind == merkle.File && mine.Content == c.attrs.Content:
		alike.blocks, alike.data, alike.keepBlocks = nil, nil, true
	case c.keepBlocks:
		sc.scanPath(path, c.trigger)
		return
	}
	attrs := *c.attrs
	attrs.Link = id
	alike.attrs = &attrs
	sc.changed(alike)
}

// scanOtherNames scans the other names of the file that was at path: a change through path raises no event for them.
// Call it before the record of path is replaced.
func (sc *scanner) scanOtherNames(path string) {
	inode := sc.catalog.CurrentDisk(path).Inode
	names := sc.links.OtherNames(path)
	if sc.evidence.MostAt(path) < watcher.Content { // nothing was written
		defer sc.evidence.UseOwn()()
	}
	for _, q := range names {
		if info, err := sc.root.Lstat(q); err == nil && info.Inode == inode {
			sc.found(q, info, changecheck.ByEvent)
		}
	}
}

// scanRemainingLinks scans the other names of a file that this node has just removed or replaced at path. That has
// changed their ctime, which must not cause a read.
func (sc *scanner) scanRemainingLinks(path string) {
	defer sc.evidence.UseOwn()()
	sc.scanOtherNames(path)
}

package replica

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/catalog"
	"resonate/watcher"
)

// Hard links: all names of one file share an ID in their entries (merkle.Attributes.Link). The file gets it when a
// second name is first seen. The kernel reports a change only under the name that was used, so the publishing node
// looks at the other names, too. The applying node links to a name that it already has. On a file system without links,
// each name is a file of its own, and keeps its ID.

// linking is the loop's state of hard links. The maps may be out of date, so their readers check each path.
type linking struct {
	linked map[merkle.Hash]map[string]bool // by ID, the paths agreed to be names of one file
	coming map[merkle.Hash]map[string]bool // by ID, the paths of versions that were announced
	inodes map[uint64]map[string]bool      // by inode, the paths recorded there that had an ID
	links  map[merkle.Hash]bool            // IDs of which a name was recorded anew since all was at rest
}

func (l *linking) init() {
	l.linked = make(map[merkle.Hash]map[string]bool)
	l.coming = make(map[merkle.Hash]map[string]bool)
	l.links = make(map[merkle.Hash]bool)
	l.inodes = make(map[uint64]map[string]bool)
}

// noteLink notes that e, of path, is one name of a file that has several.
func noteLink(links map[merkle.Hash]map[string]bool, path string, e *merkle.Entry) {
	if e == nil || e.Link.IsZero() {
		return
	}
	if links[e.Link] == nil {
		links[e.Link] = make(map[string]bool)
	}
	links[e.Link][path] = true
}

// dropLink is the reverse of noteLink.
func dropLink(links map[merkle.Hash]map[string]bool, path string, e *merkle.Entry) {
	if e == nil || e.Link.IsZero() {
		return
	}
	delete(links[e.Link], path)
	if len(links[e.Link]) == 0 {
		delete(links, e.Link)
	}
}

// siblings returns the other names that path shares an inode with here, by what is agreed and recorded, in order.
func (r *Replica) siblings(path string) (out []string) {
	mine, inode := r.tree.Get(path), r.catalog.CurrentDisk(path).Inode
	if mine == nil || mine.Link.IsZero() || inode == 0 {
		return nil
	}
	for q := range r.linked[mine.Link] {
		if e := r.tree.Get(q); e == nil || e.Link != mine.Link {
			delete(r.linked[mine.Link], q)
		} else if d := r.catalog.CurrentDisk(q); q != path && d.Kind == merkle.File && d.Inode == inode {
			out = append(out, q)
		}
	}
	if len(r.linked[mine.Link]) == 0 {
		delete(r.linked, mine.Link)
	}
	slices.Sort(out)
	return out
}

// noteInode notes that path, of which e is agreed, is recorded at an inode that other names may have, too.
func (l *linking) noteInode(inode uint64, path string, e *merkle.Entry) {
	if e.Link.IsZero() {
		return
	}
	if l.inodes[inode] == nil {
		l.inodes[inode] = make(map[string]bool)
	}
	l.inodes[inode][path] = true
}

// strangers returns the names that share an inode with path here and are agreed to be another file.
func (r *Replica) strangers(path string) (out []string) {
	inode := r.catalog.CurrentDisk(path).Inode
	if r.inodes[inode] == nil {
		return nil
	}
	mine := r.tree.Get(path)
	if !mine.Live() {
		return nil
	}
	for q := range r.inodes[inode] {
		e, d := r.tree.Get(q), r.catalog.CurrentDisk(q)
		switch {
		case d.Kind != merkle.File || d.Inode != inode:
			delete(r.inodes[inode], q)
		case q != path && e.Live() && e.Link != mine.Link:
			out = append(out, q)
		}
	}
	if len(r.inodes[inode]) == 0 {
		delete(r.inodes, inode)
	}
	return out
}

// leaves tells whether path must get an inode of its own, because it shares one with another file. The file with the
// smaller ID keeps the inode.
func (r *Replica) leaves(path string) bool {
	return slices.ContainsFunc(r.strangers(path), func(q string) bool {
		mine, other := r.tree.Get(path), r.tree.Get(q)
		return bytes.Compare(other.Link[:], mine.Link[:]) < 0
	})
}

// joinLinks gives the changes of a file with several names their shared ID, and adds the same change for the other
// names. One pass over all records per turn finds the names that are not known yet.
func (r *Replica) joinLinks() {
	if r.o.Mode == Receive {
		return // that two names are one file here is not told
	}
	names := make(map[uint64][]string) // by inode
	found := make(map[uint64]*change)
	fresh := make(map[*change]bool) // the others have waited, and may be of how the file was before
	unknown := false
	for _, c := range r.paths.changes() {
		if c.links < 2 || c.attrs == nil || c.joined {
			continue
		}
		if c.joined = true; r.readAsRecorded(c) {
			continue
		}
		fresh[c] = true
		inode := c.disk.Inode
		names[inode] = append(names[inode], c.path)
		found[inode] = c
		siblings := r.siblings(c.path)
		if r.catalog.CurrentDisk(c.path).Inode != inode || len(siblings) == 0 {
			unknown = true
		}
		names[inode] = append(names[inode], siblings...)
	}
	if unknown {
		for path, rec := range r.catalog.RecordsWhere(func(rec *catalog.Record) bool { return found[rec.Inode] != nil && rec.Kind == merkle.File }) {
			names[rec.Inode] = append(names[rec.Inode], path)
		}
	}
	for path, c := range r.paths.changes() { // new names whose changes wait, and that have no record yet
		if !fresh[c] && c.attrs != nil && found[c.disk.Inode] != nil {
			names[c.disk.Inode] = append(names[c.disk.Inode], path)
		}
	}
	for inode, paths := range names {
		slices.Sort(paths)
		r.joinLink(found[inode], slices.Compact(paths), fresh)
	}
}

// readAsRecorded tells whether a name of a file was read again and found to be what it was. Nobody has made a link
// there: where names of different files share the inode, these are about to part (see refit).
func (r *Replica) readAsRecorded(c *change) bool {
	mine, disk := r.tree.Get(c.path), r.catalog.CurrentDisk(c.path)
	return mine.Live() && !mine.Link.IsZero() && mine.Content == c.attrs.Content && disk.Inode == c.disk.Inode && disk.Size == c.disk.Size &&
		disk.MTime == c.disk.MTime && disk.Mode == c.disk.Mode && disk.XattrHash == c.disk.XattrHash && disk.Owner == c.disk.Owner
}

// joinLink makes paths names of one file. c is a change of that file. The changes in fresh already agree with c.
func (r *Replica) joinLink(c *change, paths []string, fresh map[*change]bool) {
	var id merkle.Hash
	for _, path := range paths {
		if e := r.tree.Get(path); e.Live() && id.IsZero() && r.catalog.CurrentDisk(path).Inode == c.disk.Inode {
			id = e.Link
			// A new name gets the agreed mtime too, which this disk may have rounded. Peers link only equal entries.
			c.attrs.MTime = r.unroundedMTime(&change{path: path, attrs: c.attrs, disk: c.disk})
		}
	}
	if id.IsZero() {
		id = r.sharedLink(paths)
	}
	if id.IsZero() {
		rand.Read(id[:])
	}
	for _, path := range paths {
		switch own := r.at(path).change; {
		case own != nil && own.attrs != nil && own.disk.Inode == c.disk.Inode && fresh[own]:
			own.attrs.Link, own.attrs.MTime = id, c.attrs.MTime
		case own != nil && own.attrs != nil && own.disk.Inode == c.disk.Inode:
			r.changedAlike(path, c, id)
		case own == nil && r.at(path).hashing == nil && r.at(path).held == nil:
			r.changedAlike(path, c, id)
		}
	}
}

// sharedLink returns the ID of the file whose names were exactly paths, before another file replaced it under each of
// them. It returns zero if there was no such file.
func (r *Replica) sharedLink(paths []string) (id merkle.Hash) {
	if e := r.tree.Get(paths[0]); e.Live() {
		id = e.Link
	}
	for _, path := range paths {
		if e := r.tree.Get(path); !e.Live() || e.Link != id {
			return merkle.Hash{}
		}
	}
	for path := range r.linked[id] {
		if e := r.tree.Get(path); e.Live() && e.Link == id && !slices.Contains(paths, path) {
			return merkle.Hash{}
		}
	}
	return id
}

// changedAlike notes the change c for path, which is another name of the same file.
func (r *Replica) changedAlike(path string, c *change, id merkle.Hash) {
	info, err := r.root.Lstat(path)
	if err != nil || info.Inode != c.disk.Inode || info.MTime != c.disk.MTime || info.Size != c.disk.Size {
		r.look(path, c.scan)
		return
	}
	mine := r.tree.Get(path)
	alike := &change{path: path, disk: c.disk, ctime: info.CTime, links: c.links, joined: true, scan: c.scan, blocks: c.blocks, data: c.data}
	switch {
	case mine.Live() && mine.Kind == merkle.File && mine.Content == c.attrs.Content:
		alike.blocks, alike.data, alike.keepBlocks = nil, nil, true
	case c.keepBlocks:
		r.look(path, c.scan)
		return
	}
	attrs := *c.attrs
	attrs.Link = id
	alike.attrs = &attrs
	r.changed(alike)
}

// linkFor makes the temporary file of in as a link, if another name of the file is here and matches the version. It
// returns a waitError if such a name is on its way.
func (r *Replica) linkFor(in *incoming, plan reconcile.Plan) (bool, error) {
	e := plan.Entry
	if r.undoes(in) || plan.Copy == in.theirs || e.Link.IsZero() {
		return false, nil
	}
	if linked, err := r.linkTo(in, e); linked || err != nil {
		return linked, err
	}
	for path := range r.coming[e.Link] {
		queue := r.at(path).incoming
		if len(queue) == 0 || queue[0].theirs.Link != e.Link {
			delete(r.coming[e.Link], path)
			continue
		}
		mine := r.tree.Get(path)
		here := mine.Live() && mine.Content == e.Content && r.catalog.CurrentDisk(path).Kind == merkle.File && r.at(path).held == nil
		if first := queue[0]; path != in.path && first.theirs.Content == e.Content && (first.fetching || first.temp != "" || here) {
			return false, waitError{path}
		}
	}
	if len(r.coming[e.Link]) == 0 {
		delete(r.coming, e.Link)
	}
	return false, nil
}

// linkTo makes the temporary file of in as a link to a file here that matches e. It makes none if the file system
// refuses links. It returns a waitError if such a file has an unpublished change.
func (r *Replica) linkTo(in *incoming, e *merkle.Entry) (bool, error) {
	for path := range r.linked[e.Link] {
		linked, err := r.linkWith(in, e, path)
		if errors.Is(err, errNoLink) {
			r.log.Debug("cannot create hard link", "path", in.path, "to", path, "cause", err)
			return false, nil
		}
		if linked || err != nil {
			return linked, err
		}
	}
	return false, nil
}

// errNoLink tells that the file system refuses a link.
var errNoLink = errors.New("no hard link")

// linkWith is linkTo for one path; where links are refused, an error that wraps errNoLink tells why.
func (r *Replica) linkWith(in *incoming, e *merkle.Entry, path string) (bool, error) {
	other, disk := r.tree.Get(path), r.catalog.CurrentDisk(path)
	if path == in.path || !other.Live() || !sameFile(other, e) || disk.Kind != merkle.File || !r.asAgreed(disk, other) ||
		disk.Inode == r.catalog.CurrentDisk(in.path).Inode || r.at(path).held != nil || r.leaves(path) {
		return false, nil
	}
	if r.at(path).is(unpublished) {
		return false, waitError{path}
	}
	blocks, known := r.blocksFor(in.path, path, e)
	if !known {
		return false, nil
	}
	temp := r.folder.TempName()
	if err := r.root.Link("apply.link", path, temp); err != nil {
		return false, fmt.Errorf("%w: %w", errNoLink, err)
	}
	in.temp, in.linked = temp, true
	if info, err := r.root.Lstat(temp); err != nil || !folder.SameDisk(disk, info) {
		r.unneeded(in)
		in.temp, in.linked = "", false
		return false, nil
	}
	in.disk, in.fetched = disk, blocks
	return true, nil
}

// linkIsStale tells whether in has a link from an earlier try that is of no use any more. The file was changed through
// its other names since; or it is to be a conflict copy, which shares its inode with nothing.
func (r *Replica) linkIsStale(in *incoming, plan reconcile.Plan) bool {
	if !in.linked || in.temp == "" {
		return false
	}
	info, err := r.root.Lstat(in.temp)
	if err != nil || plan.Copy == in.theirs || !folder.SameDisk(in.disk, info) {
		return true
	}
	a, err := r.folder.AttributesAt(in.temp)
	return err != nil || merkle.XattrHash(a.Xattrs) != in.disk.XattrHash || a.Owner != in.disk.Owner
}

// blocksFor returns the blocks of e, which is to become a link to the file at from. A conflict copy may have no list
// (nil) until it is read again. Then the link has none either.
func (r *Replica) blocksFor(path, from string, e *merkle.Entry) (merkle.BlockList, bool) {
	for _, p := range []string{from, path} {
		if blocks, err := r.catalog.BlockList(p); err == nil && blocks.Root() == e.Content {
			return blocks, true
		}
	}
	mine := r.tree.Get(path)
	return nil, mine.Live() && mine.Content == e.Content && r.catalog.CurrentDisk(path).Kind == merkle.File
}

// sameFile tells whether two entries may be names of one file: they share an ID and all that an inode holds.
func sameFile(a, b *merkle.Entry) bool {
	return a.Link == b.Link && a.Content == b.Content && a.Kind == b.Kind && a.Mode == b.Mode && a.MTime == b.MTime &&
		a.Owner == b.Owner && merkle.SameXattrs(a.Xattrs, b.Xattrs)
}

// joins tells whether a path with the right content is to become another name of a file here. If so, it makes the link.
func (r *Replica) joins(p *putting) (bool, error) {
	if p.entry.Kind != merkle.File || p.entry.Link.IsZero() || p.metadata || p.in.temp != "" || r.undoes(p.in) {
		return false, nil
	}
	return r.linkTo(p.in, p.entry)
}

// partsFrom tells whether a path is to become a file of its own that shares its inode with others here.
func (r *Replica) partsFrom(path string, e *merkle.Entry) bool {
	return e.Kind == merkle.File && e.Link.IsZero() && len(r.siblings(path)) > 0
}

// recordOtherNames records the new metadata of path for the names that share its inode. had is what was at path before.
// It returns the names whose record differs from had: a program wrote to the file through one of them, and that change
// is yet to be found. For a moment, names of other files may share the inode: see refit.
func (r *Replica) recordOtherNames(path string, had index.Disk) (written []string) {
	from := r.catalog.CurrentDisk(path)
	for _, q := range append(r.siblings(path), r.strangers(path)...) {
		rec := r.catalog.EnsureRecord(q)
		if rec.Disk().Size != had.Size || rec.Disk().MTime != had.MTime {
			written = append(written, q)
			continue
		}
		disk := from
		disk.Refused = rec.Disk().Refused
		rec.SetDisk(disk)
		r.touch(q)
	}
	return written
}

// lookAtOtherNames looks at the other names of the file that was at path. A change made through path has raised no
// event for them. The caller must not have replaced the record of path yet.
func (r *Replica) lookAtOtherNames(path string) {
	inode := r.catalog.CurrentDisk(path).Inode
	names := r.siblings(path)
	for q := range r.inodes[inode] { // path may not be agreed as a name of this file yet
		if d := r.catalog.CurrentDisk(q); q != path && d.Kind == merkle.File && d.Inode == inode && !slices.Contains(names, q) {
			names = append(names, q)
		}
	}
	if r.vouching.mostAt(path) < watcher.Content { // nothing was written
		defer r.vouchForAll()()
	}
	for _, q := range names {
		if info, err := r.root.Lstat(q); err == nil && info.Inode == inode {
			r.found(q, info, false)
		}
	}
}

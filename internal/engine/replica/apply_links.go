package replica

import (
	"errors"
	"fmt"

	"resonate/internal/engine/disk/metadata"
	"resonate/internal/engine/disk/placer"
	"resonate/internal/engine/state/hardlinks"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// This file applies versions that are hard links. Entries with the same link ID are names of one file (see package
// hardlinks). If another name is already on this disk, the version's temporary file is created as a link to it, and
// nothing is downloaded. apply.go then swaps it in like any other file.

// partsFrom reports whether path needs a new inode for e, even if its content stays the same. That is so if e separates
// the path from its other hard links. Those may be in the history by now, but with the old inode the next scan would
// take them for a user's new link, and publish the file. It is also so if the present inode belongs to another user,
// whose file's metadata this node cannot set.
func (ap *applier) partsFrom(path string, e *merkle.Entry) bool {
	if ap.links.PartsFrom(path, e) || metadata.NeedsCopy(ap.folder, path, ap.tree.Get(path), e) {
		return true
	}
	if mine := ap.tree.Get(path); e.Kind != merkle.File || !e.Link.IsZero() || !mine.Live() || mine.Link.IsZero() {
		return false
	}
	info, err := ap.root.Lstat(path)
	return err == nil && info.Links > 1
}

// linkFor tries to create the temporary file of in as a hard link to another name of the same file, and reports whether
// it did. It returns an obstacle if such a name is about to arrive, so that the content is downloaded only once.
func (ap *applier) linkFor(in *incoming, plan reconcile.Plan) (bool, error) {
	e := plan.Entry
	if ap.paths.undoes(in) || plan.Copy == in.theirs || e.Link.IsZero() {
		return false, nil
	}
	if linked, err := ap.linkTo(in, e); linked || err != nil {
		return linked, err
	}
	for path := range ap.links.Incoming[e.Link] {
		queue := ap.at(path).incoming
		if len(queue) == 0 || queue[0].theirs.Link != e.Link {
			ap.links.Incoming.Remove(path, e)
			continue
		}
		mine := ap.tree.Get(path)
		here := mine.Live() && mine.Content == e.Content && ap.catalog.CurrentDisk(path).Kind == merkle.File && ap.at(path).held == nil
		if first := queue[0]; path != in.path && first.theirs.Content == e.Content && (first.inProgress() || first.content.Ready() || here) {
			return false, waitFor(path)
		}
	}
	return false, nil
}

// linkTo tries each synced name with the link ID of e as the source of a hard link for in, and reports whether it has
// made one. It makes none if the file system refuses links. It returns an obstacle if a matching name has an
// unpublished change.
func (ap *applier) linkTo(in *incoming, e *merkle.Entry) (bool, error) {
	for path := range ap.links.Synced[e.Link] {
		linked, err := ap.linkWith(&in.content, in.path, e, path)
		if errors.Is(err, errNoLink) {
			ap.log.Debug("cannot create hard link", "path", in.path, "to", path, "cause", err)
			return false, nil
		}
		if linked || err != nil {
			return linked, err
		}
	}
	return false, nil
}

// linkWith creates a temporary hard link to the file at path if that file matches e, and stores it in link. to is the
// path where e belongs. If the file system refuses the link, the error wraps errNoLink.
func (ap *applier) linkWith(link *placer.Content, to string, e *merkle.Entry, path string) (bool, error) {
	other, disk := ap.tree.Get(path), ap.catalog.CurrentDisk(path)
	if path == to || !other.Live() || !hardlinks.SameFile(other, e) || !ap.catalog.IsSource(path) || !ap.metadata.Matches(disk, other) ||
		disk.Inode == ap.catalog.CurrentDisk(to).Inode || ap.at(path).held != nil || ap.links.MustLeave(path) {
		return false, nil
	}
	if ap.at(path).is(unpublished) {
		return false, waitFor(path)
	}
	blocks, known := ap.blocksFor(to, path, e)
	if !known {
		return false, nil
	}
	if ap.folder.NoHardLinks {
		return false, errNoLink
	}
	temp := ap.folder.TempName()
	if err := ap.root.Link("apply.link", path, temp); err != nil {
		return false, fmt.Errorf("%w: %w", errNoLink, err)
	}
	*link = placer.Linked(temp, disk, blocks)
	if info, err := ap.root.Lstat(temp); err != nil || !folder.SameDisk(disk, info) {
		ap.placer.Discard(link, to)
		return false, nil
	}
	return true, nil
}

// linkIsStale reports whether the hard link that an earlier attempt made for in must be discarded. Either the file has
// changed through another name since, or in is now to become a conflict copy, which must have its own inode.
func (ap *applier) linkIsStale(in *incoming, plan reconcile.Plan) bool {
	return in.content.IsLink() && (plan.Copy == in.theirs || ap.placer.IsOutdated(&in.content))
}

// errNoLink reports that the file system refuses a link.
var errNoLink = errors.New("no hard link")

// joins is called for a path that already has the content of e. If e makes it a hard link to another file here, joins
// creates that link as the temporary file of in, and returns true.
func (ap *applier) joins(in *incoming, e *merkle.Entry) (bool, error) {
	if hasLinks := e.Kind == merkle.File && !e.Link.IsZero(); !hasLinks || in.content.Ready() || ap.paths.undoes(in) {
		return false, nil
	}
	return ap.linkTo(in, e)
}

// blocksFor returns the block list for e, which is to be put at path as a link to the file at from. It returns false if
// neither path is known to have that content. The list can be nil, because a conflict copy may have none until it is
// read again.
func (ap *applier) blocksFor(path, from string, e *merkle.Entry) (merkle.BlockList, bool) {
	for _, p := range []string{from, path} {
		if blocks, err := ap.catalog.BlockList(p); err == nil && blocks.Root() == e.Content {
			return blocks, true
		}
	}
	mine := ap.tree.Get(path)
	return nil, mine.Live() && mine.Content == e.Content && ap.catalog.CurrentDisk(path).Kind == merkle.File
}

// recordOtherNames copies the new metadata in the record of path to the records of its other hard links. had describes
// the file before the metadata were set.
//
// It skips and returns the names whose recorded size or mtime differ from had. A program has written to the file
// through one of them, and the caller must have them scanned. For a moment, names with other link IDs may share the
// inode: see repairMetadata.
func (ap *applier) recordOtherNames(path string, had index.Disk) (written []string) {
	from := ap.catalog.CurrentDisk(path)
	for _, q := range append(ap.links.Siblings(path), ap.links.OtherLinkIDs(path)...) {
		rec := ap.catalog.EnsureRecord(q)
		if rec.Disk().Size != had.Size || rec.Disk().MTime != had.MTime {
			written = append(written, q)
			continue
		}
		disk := from
		disk.Refused = rec.Disk().Refused
		rec.SetDisk(disk)
		ap.markChanged(q)
	}
	return written
}

// recordLinkCtime updates the ctime in the records of the other names of e, after e was put in place as a hard link.
// Creating a link changes the ctime of the inode, which would otherwise look like a local change.
func (ap *applier) recordLinkCtime(e *merkle.Entry, disk index.Disk) {
	for q := range ap.links.Synced[e.Link] {
		if rec := ap.catalog.Record(q); rec != nil && rec.Kind == merkle.File && rec.Inode == disk.Inode {
			rec.CTime, rec.Checked = disk.CTime, disk.Checked
			ap.markChanged(q)
		}
	}
}

// needsOwnInode reports whether in needs a new file although the path already has its content. That is so in the mount
// if a peer has replaced the file instead of editing it. It is also so if the synced metadata are set again on a file
// with other hard links, which must keep theirs.
func (ap *applier) needsOwnInode(in *incoming) bool {
	if !in.own {
		return ap.mountView.replacesInMount(in.path, in.theirs)
	}
	info, err := ap.root.Lstat(in.path)
	return err == nil && info.Kind == safefs.File && info.Links > 1
}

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

// This file applies hard links: see package hardlinks.

// partsFrom reports whether e makes path a separate file, although it has other names here. Those may be in the
// history by now. If the inode were kept, the next scan would take them for a user's new link, and publish the file.
// It is also true if e needs a new inode because the present one is another user's.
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

// linkFor makes in.content a hard link to a matching name of the file. It returns an obstacle if one is on its way.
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

// linkTo makes the temporary file of in as a link to a file here that matches e. It makes none if the file system
// refuses links. It returns an obstacle if such a file has an unpublished change.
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

// linkWith makes link, for e at to, from the file at path if that matches. If links are refused, the error wraps
// errNoLink.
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

// linkIsStale reports whether in has a link from an earlier try that is of no use any more. The file was changed
// through its other names since; or it is to be a conflict copy, which shares its inode with nothing.
func (ap *applier) linkIsStale(in *incoming, plan reconcile.Plan) bool {
	return in.content.IsLink() && (plan.Copy == in.theirs || ap.placer.IsOutdated(&in.content))
}

// errNoLink reports that the file system refuses a link.
var errNoLink = errors.New("no hard link")

// joins reports whether a path with the right content becomes a hard link to a file here, and if so makes the link.
func (ap *applier) joins(in *incoming, e *merkle.Entry) (bool, error) {
	if hasLinks := e.Kind == merkle.File && !e.Link.IsZero(); !hasLinks || in.content.Ready() || ap.paths.undoes(in) {
		return false, nil
	}
	return ap.linkTo(in, e)
}

// blocksFor returns the blocks of e, which is to become a link to the file at from. A conflict copy may have no list
// (nil) until it is read again. Then the link has none either.
func (ap *applier) blocksFor(path, from string, e *merkle.Entry) (merkle.BlockList, bool) {
	for _, p := range []string{from, path} {
		if blocks, err := ap.catalog.BlockList(p); err == nil && blocks.Root() == e.Content {
			return blocks, true
		}
	}
	mine := ap.tree.Get(path)
	return nil, mine.Live() && mine.Content == e.Content && ap.catalog.CurrentDisk(path).Kind == merkle.File
}

// recordOtherNames records the new metadata of path for the names that share its inode. had is what was at path before.
// It returns the names whose record differs from had: a program wrote to the file through one of them, and that change
// is yet to be found. For a moment, names of other files may share the inode: see repairMetadata.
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

// linkedTo notes that a file was put in place as a hard link. That has changed the ctime of all its names.
func (ap *applier) linkedTo(e *merkle.Entry, disk index.Disk) {
	for q := range ap.links.Synced[e.Link] {
		if rec := ap.catalog.Record(q); rec != nil && rec.Kind == merkle.File && rec.Inode == disk.Inode {
			rec.CTime, rec.Checked = disk.CTime, disk.Checked
			ap.markChanged(q)
		}
	}
}

// needsOwnInode reports whether a version needs a new file although its content is here: a peer has replaced the file,
// or the synced metadata are to be set again on a file that has other names, which keep theirs.
func (ap *applier) needsOwnInode(in *incoming) bool {
	if !in.own {
		return ap.mountView.replacesInMount(in.path, in.theirs)
	}
	info, err := ap.root.Lstat(in.path)
	return err == nil && info.Kind == safefs.File && info.Links > 1
}

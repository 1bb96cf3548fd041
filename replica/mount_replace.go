package replica

import (
	"sync/atomic"

	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/placer"
)

// A version records when its file was last replaced by another, as by a rename over it. A node that has already seen
// that replacement treats the version as an edit in place, which programs with the file open in its mount see.
// Otherwise they keep the old file. Versions from earlier releases have no such mark, and count as edits.

// markReplaced marks e, the new version of c, if the file was replaced. agreed is the previous version, or nil.
func (r *Replica) markReplaced(c *change, e, synced *merkle.Entry) *merkle.Entry {
	recorded := r.catalog.CurrentDisk(c.path)
	other := recorded.Kind != merkle.File || recorded.Inode != c.disk.Inode
	if !other && !c.keepBlocks && recorded.CTime > 0 { // a new file may have the number of a deleted one
		born, err := r.root.Born(c.path)
		other = err == nil && born > recorded.CTime
	}
	return reconcile.MarkReplaced(e, synced, other, r.catalog.Horizon())
}

// An Editor is a mount that is notified of changes to files which programs may have open: see fusefs.Editor.
type Editor interface {
	Edit(path, temp string) (done func(swapped bool))
	CutOff(path string)
}

// mountState is what a mount has registered, and the loop's state for it.
type mountState struct {
	editor   atomic.Pointer[Editor] // see EditIn
	cache    atomic.Pointer[Cache]  // see CacheIn
	unlocked bool                   // see asMount
	arrivals map[arrival]string
}

// EditIn registers the Editor that the node notifies.
func (r *Replica) EditIn(e Editor) { r.mount.editor.Store(&e) }

// An arrival identifies a received file across a rename, which keeps both values.
type arrival struct {
	content merkle.Hash
	mtime   int64
}

// maxArrivals limits how many received files are remembered.
const maxArrivals = 4096

// noteArrived remembers a file that was put in place. A rename over another file comes as that and a deletion.
func (r *Replica) noteArrived(path string, e *merkle.Entry) {
	if r.mount.editor.Load() == nil || e.Kind != merkle.File {
		return
	}
	if r.mount.arrivals == nil || len(r.mount.arrivals) >= maxArrivals {
		r.mount.arrivals = make(map[arrival]string)
	}
	r.mount.arrivals[arrival{e.Content, e.MTime}] = path
}

// beginRemoval notifies the mount if the file that a put deletes has just arrived under another name.
func (r *Replica) beginRemoval(path string, deletion *merkle.Entry) (done func(removed bool)) {
	if edit, to := r.mount.editor.Load(), r.arrivedAs(path, deletion); edit != nil && to != "" {
		return (*edit).Edit(path, to)
	}
	return func(bool) {}
}

// arrivedAs returns the name under which the file at path has just arrived from the author of its deletion, or "".
func (r *Replica) arrivedAs(path string, deletion *merkle.Entry) string {
	synced := r.tree.Get(path)
	if !synced.Live() {
		return ""
	}
	to := r.mount.arrivals[arrival{synced.Content, synced.MTime}]
	there := r.tree.Get(to)
	if to == "" || to == path || !there.Live() || there.Content != synced.Content || there.Version.Author != deletion.Version.Author {
		return ""
	}
	return to
}

// beginSwap notifies the mount if the temporary file of a put is about to replace the synced one, as an edit.
func (r *Replica) beginSwap(p *placer.Prepared) (done func(swapped bool)) {
	edit := r.mount.editor.Load()
	if edit == nil || p.Does != placer.Swap {
		return func(bool) {}
	}
	if p.CopyPath != "" || !reconcile.EditsInPlace(r.tree.Get(p.Path), p.Entry) {
		return func(bool) {}
	}
	return (*edit).Edit(p.Path, p.Content.Temp())
}

// replacesInMount reports whether a version is of another file than the synced one, and a mount may have that open.
func (r *Replica) replacesInMount(path string, e *merkle.Entry) bool {
	if r.mount.editor.Load() == nil {
		return false
	}
	synced := r.tree.Get(path)
	return synced.Live() && e.Kind == merkle.File && !reconcile.EditsInPlace(synced, e) &&
		e.Version.Vector.Covers(synced.Version.Vector)
}

// awaitedEmptyCopy is awaitedCopy for an empty file, which only a mount has to follow. Its mtime identifies it.
func (r *Replica) awaitedEmptyCopy(in *incoming, mine *merkle.Entry) string {
	if r.mount.editor.Load() == nil || r.paths.count(inbound) > fewChanges {
		return ""
	}
	for path, queue := range r.paths.queues() {
		if e := queue[0].theirs; path != in.path && e.Kind == merkle.File && e.Size == 0 && e.MTime == mine.MTime {
			return path
		}
	}
	return ""
}

package replica

import (
	"time"

	"resonate/internal/engine/disk/placer"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// A version records when its file was last replaced by another, as by a rename over it. A node that has already seen
// that replacement treats the version as an edit in place, which programs with the file open in its mount see.
// Otherwise they keep the old file. Versions from earlier releases do not record that, and count as edits.

// An arrival identifies a received file across a rename, which keeps both values.
type arrival struct {
	content merkle.Hash
	mtime   int64
}

// maxArrivals limits how many received files are remembered.
const maxArrivals = 4096

// noteArrived remembers a file that was put in place. A rename over another file comes as that and a deletion.
func (mv *mountView) noteArrived(path string, e *merkle.Entry) {
	if !mv.isMounted() || e.Kind != merkle.File {
		return
	}
	if mv.catalog.CurrentDisk(path).Kind == merkle.File {
		mv.earlyReaders.Placed(path, e)
	}
	if mv.arrivals == nil || len(mv.arrivals) >= maxArrivals {
		mv.arrivals = make(map[arrival]string)
	}
	mv.arrivals[arrival{e.Content, e.MTime}] = path
}

// beginRemoval notifies the mount if the file that a put deletes has just arrived under another name.
func (mv *mountView) beginRemoval(path string, deletion *merkle.Entry) (done func(removed bool)) {
	if m, to := mv.mount(), mv.arrivedAs(path, deletion); m != nil && to != "" {
		return m.Edit(path, to)
	}
	return func(bool) {}
}

// arrivedAs returns the name under which the file at path has just arrived from the author of its deletion, or "".
func (mv *mountView) arrivedAs(path string, deletion *merkle.Entry) string {
	synced := mv.tree.Get(path)
	if !synced.Live() {
		return ""
	}
	to := mv.arrivals[arrival{synced.Content, synced.MTime}]
	there := mv.tree.Get(to)
	if to == "" || to == path || !there.Live() || there.Content != synced.Content || there.Version.Author != deletion.Version.Author {
		return ""
	}
	return to
}

// beginSwap notifies the mount if the temporary file of a put is about to replace the synced one, as an edit.
func (mv *mountView) beginSwap(p *placer.Prepared) (done func(swapped bool)) {
	m := mv.mount()
	if m == nil || p.Does != placer.Swap {
		return func(bool) {}
	}
	if p.CopyPath != "" || mv.lacksFile(p.Path) || !reconcile.EditsInPlace(mv.tree.Get(p.Path), p.Entry) {
		return func(bool) {}
	}
	from, until := editTime(mv.tree.Get(p.Path), p.Entry, time.Now())
	return m.EditMade(p.Path, p.Content.Temp(), from, until)
}

const (
	mtimeLag   = 10 * time.Millisecond // by which an mtime may precede its write: the kernel's clock is coarse
	publishLag = time.Second           // by which a write is taken to precede its stamp, if the mtime says nothing
)

// editTime returns the period in which the edit e of a file was finished, by its author's clock, but not after now.
func editTime(before, e *merkle.Entry, now time.Time) (from, until time.Time) {
	earlier := func(a, b time.Time) time.Time { return time.Unix(0, min(a.UnixNano(), b.UnixNano())) }
	published := earlier(time.UnixMicro(int64(e.Version.Stamp)), now)
	if e.MTime <= before.MTime { // a program has set it
		return published.Add(-publishLag), published
	}
	written := time.Unix(0, e.MTime)
	return earlier(written, published), earlier(written.Add(mtimeLag), published)
}

// showNotDownloaded notifies the mount before e follows a version that is not downloaded, which programs may be
// reading. It reports whether e is an edit in place.
func (mv *mountView) showNotDownloaded(path string, e *merkle.Entry) (edit bool) {
	m := mv.mount()
	if m == nil || !mv.o.Lazy || !e.Live() {
		return false
	}
	synced := mv.tree.Get(path)
	switch {
	case synced == nil, synced.Live() && !mv.isNotDownloaded(path):
		return false
	case !reconcile.EditsInPlace(synced, e) || !e.Version.Vector.Covers(synced.Version.Vector):
		m.ReplaceRemote(path)
		return false
	}
	var from, until time.Time
	if e.Content != synced.Content {
		from, until = editTime(synced, e, time.Now())
	}
	m.EditRemote(path, mv.folder.ModeFor(&e.Attributes), e.Size, e.MTime, from, until)
	return true
}

// replacesInMount reports whether a version is of another file than the synced one, and a mount may have that open.
func (mv *mountView) replacesInMount(path string, e *merkle.Entry) bool {
	if !mv.isMounted() {
		return false
	}
	synced := mv.tree.Get(path)
	return synced.Live() && e.Kind == merkle.File && !reconcile.EditsInPlace(synced, e) &&
		e.Version.Vector.Covers(synced.Version.Vector)
}

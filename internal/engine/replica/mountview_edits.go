package replica

import (
	"time"

	"resonate/internal/engine/disk/placer"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// On a local disk, a program with an open file sees edits in place, but keeps the old file if another one is renamed
// over it. This file gives programs in the mount the same behavior for peers' changes, although the replica swaps in a
// new file in both cases.
//
// A version records when its file was last replaced by another. If the synced version has already seen that
// replacement, the new version is an edit in place, and the mount redirects open files to it. Otherwise they keep the
// old file. Versions from earlier releases do not record replacements, and count as edits.

// An arrival identifies a received file across a rename, which keeps both values.
type arrival struct {
	content merkle.Hash
	mtime   int64
}

// maxArrivals limits how many received files are remembered.
const maxArrivals = 4096

// noteArrived remembers a received file that is now in the folder. A peer's rename over another file arrives as a new
// file followed by a deletion, and arrivedAs pairs the two.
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

// beginRemoval is called before a peer's deletion is applied. If the file has just arrived under another name, it has
// the mount redirect open files there. The caller must call done afterwards.
func (mv *mountView) beginRemoval(path string, deletion *merkle.Entry) (done func(removed bool)) {
	if m, to := mv.mount(), mv.arrivedAs(path, deletion); m != nil && to != "" {
		return m.Edit(path, to)
	}
	return func(bool) {}
}

// arrivedAs returns the new name of the file at path if its deletion is half of a rename, and otherwise "". It takes a
// file with the same content and mtime, recently received from the author of the deletion, for the other half.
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

// beginSwap is called before an incoming file is swapped in. If that is an edit in place, it has the mount redirect
// open files to the new file. The caller must call done afterwards.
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
	// mtimeLag is how much earlier than its write an mtime may be, because the kernel's clock is coarse.
	mtimeLag = 10 * time.Millisecond
	// publishLag is the assumed time between a write and its stamp, if the mtime does not show when the write was.
	publishLag = time.Second
)

// editTime estimates when the author finished the edit that turned before into e. The period is by the author's clock,
// and does not extend beyond now.
func editTime(before, e *merkle.Entry, now time.Time) (from, until time.Time) {
	earlier := func(a, b time.Time) time.Time { return time.Unix(0, min(a.UnixNano(), b.UnixNano())) }
	published := earlier(time.UnixMicro(int64(e.Version.Stamp)), now)
	if e.MTime <= before.MTime { // a program has set it
		return published.Add(-publishLag), published
	}
	written := time.Unix(0, e.MTime)
	return earlier(written, published), earlier(written.Add(mtimeLag), published)
}

// showNotDownloaded notifies the mount that e is about to replace a version which is not downloaded, and which programs
// may be reading from peers. It reports whether e is an edit in place.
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

// replacesInMount reports whether the folder is mounted, and e replaces the synced file instead of editing it. Programs
// that have the old file open must then keep it.
func (mv *mountView) replacesInMount(path string, e *merkle.Entry) bool {
	if !mv.isMounted() {
		return false
	}
	synced := mv.tree.Get(path)
	return synced.Live() && e.Kind == merkle.File && !reconcile.EditsInPlace(synced, e) &&
		e.Version.Vector.Covers(synced.Version.Vector)
}

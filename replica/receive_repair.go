package replica

import (
	"errors"
	"iter"
	"maps"
	"slices"
	"time"

	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/replica/internal/core/disk/evidence"
	"resonate/replica/internal/core/disk/placer"
	"resonate/replica/internal/core/safety/reread"
	"resonate/replica/internal/core/state/hardlinks"
)

// Each name of an inode has its own versions, and these arrive one by one. So metadata that were set through one name
// may differ for a moment from the entry of another. A conflict copy, too, may use an inode whose metadata have changed
// meanwhile. The loop therefore compares each new record with the synced entry. If they still differ when the path is
// quiet, it applies the entry again. It sets the metadata in place, or gives the path its own file if other names of
// the inode have other entries, or makes a hard link if the entries say that they are one file.

// attempts counts the tries to make the disk match an entry.
type attempts struct {
	entry merkle.Hash
	put   bool // the entry was applied again
	n     int  // how many tries have failed
}

// maxAttempts limits the tries at a path that a program keeps changing.
const maxAttempts = 20

// entryAndRecord returns the entry and the record of path, and whether the two have to match.
func (r *Replica) entryAndRecord(path string) (*merkle.Entry, index.Disk, bool) {
	e, rec := r.tree.Get(path), r.catalog.Record(path)
	if !e.Live() || rec == nil || rec.Behind || rec.Ignored || rec.Suspect || rec.Kind != e.Kind || r.at(path).held != nil {
		return nil, index.Disk{}, false
	}
	return e, rec.Disk(), true
}

// scheduleRepairs marks the paths whose new record differs from the synced entry.
func (r *Replica) scheduleRepairs(now time.Time) {
	if r.paths.count(justRecorded) == 0 {
		return
	}
	r.findMetadataDiffs(slices.Values(r.paths.sorted(justRecorded)), now)
	if r.paths.count(metadataDiffers) > 0 {
		r.loop.WakeIn(quietTime)
	}
	r.paths.unmarkAll(justRecorded)
}

// findMetadataDiffs marks those of paths whose record differs from the synced entry.
func (r *Replica) findMetadataDiffs(paths iter.Seq[string], now time.Time) {
	links := make(map[merkle.Hash]bool)
	for path := range paths {
		e, disk, ok := r.entryAndRecord(path)
		switch {
		case !ok:
			r.paths.setAttempts(path, attempts{})
			continue
		case !r.metadata.Matches(disk, e), r.links.MustLeave(path):
			r.scheduleRepair(path, e, now)
		case e.Link.IsZero():
			r.paths.setAttempts(path, attempts{})
		}
		if e.Kind == merkle.File {
			r.links.NoteInode(disk.Inode, path, e)
			for _, q := range r.links.Strangers(path) {
				if r.links.MustLeave(q) {
					r.scheduleRepair(q, r.tree.Get(q), now)
				}
			}
		}
		if !e.Link.IsZero() {
			links[e.Link] = true
		}
	}
	r.compareNames(links, now)
	maps.Copy(r.relinked, links)
}

// compareNames schedules repairs for the names that should share an inode and do not.
func (r *Replica) compareNames(links map[merkle.Hash]bool, now time.Time) {
	for link := range links {
		for path, first := range r.firstNames(link) {
			switch {
			case r.catalog.CurrentDisk(path).Inode != r.catalog.CurrentDisk(first).Inode:
				r.scheduleRepair(path, r.tree.Get(path), now)
			case r.at(path).repairAt.IsZero():
				r.paths.setAttempts(path, attempts{})
			}
		}
	}
}

func (r *Replica) scheduleRepair(path string, e *merkle.Entry, now time.Time) {
	if r.attemptsAt(path, e).n < maxAttempts {
		r.paths.setRepairAt(path, now.Add(quietTime))
	}
}

// attemptsAt returns the tries so far to make path match e.
func (r *Replica) attemptsAt(path string, e *merkle.Entry) attempts {
	t, entry := r.at(path).attempts, e.Hash()
	if t.entry != entry {
		return attempts{entry: entry}
	}
	return t
}

// firstNames maps each name with the given link ID to the first name of the same file, whose inode it must share. It
// leaves out names that are not on disk as synced.
func (r *Replica) firstNames(link merkle.Hash) map[string]string {
	names := make(map[string]string)
	var firsts []string // one for each file: names whose entries differ are different files
	for _, path := range slices.Sorted(maps.Keys(r.links.Synced[link])) {
		e, disk, ok := r.entryAndRecord(path)
		if !ok || e.Link != link || !r.metadata.Matches(disk, e) {
			continue
		}
		i := slices.IndexFunc(firsts, func(first string) bool { return hardlinks.SameFile(r.tree.Get(first), e) })
		if i < 0 {
			i, firsts = len(firsts), append(firsts, path)
		}
		names[path] = firsts[i]
	}
	return names
}

// repairMetadata applies the synced entry again at each quiet path whose record differs from it.
func (r *Replica) repairMetadata(now time.Time) {
	if !r.catalog.Scanned() {
		return
	}
	for path, p := range r.paths.with(metadataDiffers) {
		if wait := p.repairAt.Sub(now); wait > 0 {
			r.loop.WakeIn(wait)
			continue
		}
		if r.at(path).held.staysHeld() { // it is checked again when it is undone
			r.paths.setRepairAt(path, time.Time{})
			continue
		}
		if r.anyNameChanges(path) {
			r.paths.setRepairAt(path, now.Add(quietTime))
			r.loop.WakeIn(quietTime)
			continue
		}
		r.paths.setRepairAt(path, time.Time{})
		r.repairPath(path)
	}
	r.compareAtRest(now)
}

// compareAtRest compares the names of hard-linked files once more when all work is done. The first comparison may have
// used a name that was still changing.
func (r *Replica) compareAtRest(now time.Time) {
	if len(r.relinked) == 0 || r.busy(changing&^relinking) {
		return
	}
	if wait := quietTime - now.Sub(r.sessions.LastChange); wait > 0 {
		r.loop.WakeIn(wait)
		return
	}
	links := r.relinked
	r.relinked = make(map[merkle.Hash]bool)
	for link := range links {
		for path := range r.links.Synced[link] {
			r.scanIfChanged(path)
		}
	}
	r.compareNames(links, now)
	r.loop.WakeIn(0) // the root can be announced now
}

// scanIfChanged scans one name of a file if the inode has changed since the last scan. The kernel reports a change only
// under the name that was used for it, and that name may be gone or reused by the time the loop scans it.
func (r *Replica) scanIfChanged(path string) {
	_, disk, ok := r.entryAndRecord(path)
	if !ok || disk.Kind != merkle.File || r.reread.Has(path, reread.Tick) { // it is read anyway after the tick
		return
	}
	info, err := r.root.Lstat(path)
	ahead := info.CTime > time.Now().UnixNano() // the clock was set back: each scan would find a change
	// Treat it like an event: the file may have changed in the same clock tick as the last scan.
	v := r.verdict(disk, info, evidence.Evidence{Writes: evidence.Excluded, Event: true})
	if err != nil || !v.SameContentAndMode() || v == evidence.Attributes && !ahead {
		r.markForScan(path)
	}
}

// repairPath applies the synced entry of path again.
func (r *Replica) repairPath(path string) {
	e, disk, ok := r.entryAndRecord(path)
	if !ok {
		return
	}
	first, tried := r.firstNames(e.Link)[path], r.attemptsAt(path, e)
	fit := r.metadata.Matches(disk, e) && !r.links.MustLeave(path)
	if fit && (first == "" || r.catalog.CurrentDisk(first).Inode == disk.Inode) || !fit && tried.put || tried.n >= maxAttempts {
		return
	}
	info, err := r.root.Lstat(path)
	if err != nil || !folder.SameDisk(disk, info) || !r.attributesAsRecorded(path, info) {
		r.markForScan(path) // records or publishes it, unless it is unchanged after all
		r.tryAgain(path, e, 1)
		return
	}
	if fit {
		r.rejoin(path, first, e)
		return
	}
	tried.put = true
	r.paths.setAttempts(path, tried)
	r.log.Debug("applying the file again: it did not match the synced version", "path", path)
	r.fetchFirst(path, nil)
}

// rejoin makes path another name of the file first.
func (r *Replica) rejoin(path, first string, e *merkle.Entry) {
	var link placer.Content
	linked, err := r.linkWith(&link, path, e, first)
	if linked {
		if err = r.asRecorded(path, e); err == nil {
			put := r.newPut(path, e, &link, nil)
			put.InPlace = false
			err = r.put(put)
		}
		r.placer.Discard(&link, path)
	}
	if linked && err == nil {
		return
	}
	r.log.Debug("cannot create hard link", "path", path, "to", first, "cause", err)
	if errors.Is(err, errNoLink) && !folder.Absent(err) {
		r.tryAgain(path, e, maxAttempts)
		return
	}
	r.markForScan(first) // a program is changing one of them
	r.tryAgain(path, e, 1)
}

// tryAgain counts n failed tries to make path match e. It schedules another unless there were too many.
func (r *Replica) tryAgain(path string, e *merkle.Entry, n int) {
	tried := r.attemptsAt(path, e)
	tried.n += n
	r.paths.setAttempts(path, tried)
	if tried.n < maxAttempts {
		r.paths.setRepairAt(path, time.Now().Add(waitAgain))
	}
}

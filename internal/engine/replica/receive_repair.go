package replica

import (
	"errors"
	"iter"
	"maps"
	"slices"
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/disk/placer"
	"resonate/internal/engine/safety/reread"
	"resonate/internal/engine/state/hardlinks"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/appfiles/gitrepo"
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
func (rc *receiver) entryAndRecord(path string) (*merkle.Entry, index.Disk, bool) {
	e, rec := rc.tree.Get(path), rc.catalog.Record(path)
	if !e.Live() || rec == nil || rec.Behind || rec.Ignored || rec.Suspect || rec.Kind != e.Kind || rc.at(path).held != nil {
		return nil, index.Disk{}, false
	}
	if gitrepo.RoleOf(path) == gitrepo.Index { // a refresh stays here, with its own time
		return nil, index.Disk{}, false
	}
	return e, rec.Disk(), true
}

// scheduleRepairs marks the paths whose new record differs from the synced entry.
func (rc *receiver) scheduleRepairs(now time.Time) {
	if rc.paths.count(justRecorded) == 0 {
		return
	}
	rc.findMetadataDiffs(slices.Values(rc.paths.sorted(justRecorded)), now)
	if rc.paths.count(metadataDiffers) > 0 {
		rc.loop.WakeIn(quietTime)
	}
	rc.paths.unmarkAll(justRecorded)
}

// findMetadataDiffs marks those of paths whose record differs from the synced entry.
func (rc *receiver) findMetadataDiffs(paths iter.Seq[string], now time.Time) {
	links := make(map[merkle.Hash]bool)
	for path := range paths {
		e, disk, ok := rc.entryAndRecord(path)
		switch {
		case !ok:
			rc.paths.setAttempts(path, attempts{})
			continue
		case !rc.metadata.Matches(disk, e), rc.links.MustLeave(path):
			rc.scheduleRepair(path, e, now)
		case e.Link.IsZero():
			rc.paths.setAttempts(path, attempts{})
		}
		if e.Kind == merkle.File {
			rc.links.NoteInode(disk.Inode, path, e)
			for _, q := range rc.links.OtherLinkIDs(path) {
				if rc.links.MustLeave(q) {
					rc.scheduleRepair(q, rc.tree.Get(q), now)
				}
			}
		}
		if !e.Link.IsZero() {
			links[e.Link] = true
		}
	}
	rc.compareNames(links, now)
	maps.Copy(rc.relinked, links)
}

// compareNames schedules repairs for the names that should share an inode and do not.
func (rc *receiver) compareNames(links map[merkle.Hash]bool, now time.Time) {
	for link := range links {
		for path, first := range rc.firstNames(link) {
			switch {
			case rc.catalog.CurrentDisk(path).Inode != rc.catalog.CurrentDisk(first).Inode:
				rc.scheduleRepair(path, rc.tree.Get(path), now)
			case rc.at(path).repairAt.IsZero():
				rc.paths.setAttempts(path, attempts{})
			}
		}
	}
}

func (rc *receiver) scheduleRepair(path string, e *merkle.Entry, now time.Time) {
	if rc.attemptsAt(path, e).n < maxAttempts {
		rc.paths.setRepairAt(path, now.Add(quietTime))
	}
}

// attemptsAt returns the tries so far to make path match e.
func (rc *receiver) attemptsAt(path string, e *merkle.Entry) attempts {
	t, entry := rc.at(path).attempts, e.Hash()
	if t.entry != entry {
		return attempts{entry: entry}
	}
	return t
}

// firstNames maps each name with the given link ID to the first name of the same file, whose inode it must share. It
// leaves out names that are not on disk as synced.
func (rc *receiver) firstNames(link merkle.Hash) map[string]string {
	names := make(map[string]string)
	var firsts []string // one for each file: names whose entries differ are different files
	for _, path := range slices.Sorted(maps.Keys(rc.links.Synced[link])) {
		e, disk, ok := rc.entryAndRecord(path)
		if !ok || e.Link != link || !rc.metadata.Matches(disk, e) {
			continue
		}
		i := slices.IndexFunc(firsts, func(first string) bool { return hardlinks.SameFile(rc.tree.Get(first), e) })
		if i < 0 {
			i, firsts = len(firsts), append(firsts, path)
		}
		names[path] = firsts[i]
	}
	return names
}

// repairMetadata applies the synced entry again at each quiet path whose record differs from it.
func (rc *receiver) repairMetadata(now time.Time) {
	if !rc.catalog.Scanned() {
		return
	}
	for path, p := range rc.paths.with(metadataDiffers) {
		if wait := p.repairAt.Sub(now); wait > 0 {
			rc.loop.WakeIn(wait)
			continue
		}
		if rc.at(path).held.staysHeld() { // it is checked again when it is undone
			rc.paths.setRepairAt(path, time.Time{})
			continue
		}
		if rc.anyNameChanges(path) {
			rc.paths.setRepairAt(path, now.Add(quietTime))
			rc.loop.WakeIn(quietTime)
			continue
		}
		rc.paths.setRepairAt(path, time.Time{})
		rc.repairPath(path)
	}
	rc.compareAtRest(now)
}

// compareAtRest compares the names of hard-linked files once more when all work is done. The first comparison may have
// used a name that was still changing.
func (rc *receiver) compareAtRest(now time.Time) {
	if len(rc.relinked) == 0 || rc.backlog.busy(changing&^relinking) {
		return
	}
	if wait := quietTime - now.Sub(rc.sessions.LastChange); wait > 0 {
		rc.loop.WakeIn(wait)
		return
	}
	links := rc.relinked
	rc.relinked = make(map[merkle.Hash]bool)
	for link := range links {
		for path := range rc.links.Synced[link] {
			rc.scanIfChanged(path)
		}
	}
	rc.compareNames(links, now)
	rc.loop.WakeIn(0) // the root can be announced now
}

// scanIfChanged scans one name of a file if the inode has changed since the last scan. The kernel reports a change only
// under the name that was used for it, and that name may be gone or reused by the time the loop scans it.
func (rc *receiver) scanIfChanged(path string) {
	_, disk, ok := rc.entryAndRecord(path)
	if !ok || disk.Kind != merkle.File || rc.reread.Has(path, reread.Tick) { // it is read anyway after the tick
		return
	}
	info, err := rc.root.Lstat(path)
	ahead := info.CTime > time.Now().UnixNano() // the clock was set back: each scan would find a change
	// Treat it like an event: the file may have changed in the same clock tick as the last scan.
	v := rc.scanner.verdict(disk, info, changecheck.Evidence{Writes: changecheck.Excluded, Event: true})
	if err != nil || !v.SameContentAndMode() || v == changecheck.Attributes && !ahead {
		rc.markForScan(path)
	}
}

// repairPath applies the synced entry of path again.
func (rc *receiver) repairPath(path string) {
	e, disk, ok := rc.entryAndRecord(path)
	if !ok {
		return
	}
	first, tried := rc.firstNames(e.Link)[path], rc.attemptsAt(path, e)
	fit := rc.metadata.Matches(disk, e) && !rc.links.MustLeave(path)
	if fit && (first == "" || rc.catalog.CurrentDisk(first).Inode == disk.Inode) || !fit && tried.put || tried.n >= maxAttempts {
		return
	}
	info, err := rc.root.Lstat(path)
	if err != nil || !folder.SameDisk(disk, info) || !rc.scanner.attributesAsRecorded(path, info) {
		rc.markForScan(path) // records or publishes it, unless it is unchanged after all
		rc.tryAgain(path, e, 1)
		return
	}
	if fit {
		rc.rejoin(path, first, e)
		return
	}
	tried.put = true
	rc.paths.setAttempts(path, tried)
	rc.log.Debug("applying the file again: it did not match the synced version", "path", path)
	rc.backlog.fetchFirst(path, nil)
}

// rejoin makes path another name of the file first.
func (rc *receiver) rejoin(path, first string, e *merkle.Entry) {
	var link placer.Content
	linked, err := rc.applier.linkWith(&link, path, e, first)
	if linked {
		if err = rc.applier.verifyUnchanged(path, e); err == nil {
			put := rc.applier.newPut(path, e, &link, nil)
			put.InPlace = false
			err = rc.applier.put(put)
		}
		rc.placer.Discard(&link, path)
	}
	if linked && err == nil {
		return
	}
	rc.log.Debug("cannot create hard link", "path", path, "to", first, "cause", err)
	if errors.Is(err, errNoLink) && !folder.Absent(err) {
		rc.tryAgain(path, e, maxAttempts)
		return
	}
	rc.markForScan(first) // a program is changing one of them
	rc.tryAgain(path, e, 1)
}

// tryAgain counts n failed tries to make path match e. It schedules another unless there were too many.
func (rc *receiver) tryAgain(path string, e *merkle.Entry, n int) {
	tried := rc.attemptsAt(path, e)
	tried.n += n
	rc.paths.setAttempts(path, tried)
	if tried.n < maxAttempts {
		rc.paths.setRepairAt(path, time.Now().Add(waitAgain))
	}
}

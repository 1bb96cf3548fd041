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

// Hard links share one inode, but each name has its own versions, and these arrive one by one. So setting the mode or
// the mtime through one name can make another name differ from its entry. A conflict copy, too, may use an inode whose
// metadata have changed meanwhile. This file finds and repairs such differences:
//
//   1. Each new record is compared with its synced entry. A path that differs gets the flag metadataDiffers.
//   2. The repair waits until the path has been quiet for quietTime, because the next version often removes the
//      difference.
//   3. If the path still differs, its entry is applied again. That sets the metadata in place, or gives the path an
//      inode of its own if other names of the inode have other entries. Names whose entries say that they are one
//      file are linked again.
//
// A file that differs from its record has a local change. It is scanned, and never repaired.

// attempts counts the attempts to make a path on disk match one entry.
type attempts struct {
	// entry is the hash of that entry. The count restarts when the path gets another one.
	entry merkle.Hash
	// put is true once the entry has been queued to be applied again, which is done only once.
	put bool
	n   int // how many tries have failed
}

// maxAttempts limits the tries at a path that a program keeps changing.
const maxAttempts = 20

// entryAndRecord returns the synced entry and the record of path. The last result is false if the two may differ, as
// for a path that is deleted, ignored, held or not up to date on disk.
func (rc *receiver) entryAndRecord(path string) (*merkle.Entry, index.Disk, bool) {
	e, rec := rc.tree.Get(path), rc.catalog.Record(path)
	if !e.Live() || rec == nil || rec.Behind || rec.Ignored || rec.Suspect || rec.Kind != e.Kind || rc.at(path).held != nil {
		return nil, index.Disk{}, false
	}
	// When git only refreshes its index, the change is not synced, so the local file keeps its own mtime.
	if gitrepo.RoleOf(path) == gitrepo.Index {
		return nil, index.Disk{}, false
	}
	return e, rec.Disk(), true
}

// scheduleRepairs compares the newly recorded paths with their synced entries, and schedules a repair where the
// metadata or the hard links differ.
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

// findMetadataDiffs schedules a repair for each of paths whose record differs from its synced entry. It also checks the
// other names of their inodes and of their hard links.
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

// compareNames schedules a repair for each name that should share an inode with another and does not. links has the
// link IDs of the files to check.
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

// attemptsAt returns the attempts that have been made so far to make path match e.
func (rc *receiver) attemptsAt(path string, e *merkle.Entry) attempts {
	t, entry := rc.at(path).attempts, e.Hash()
	if t.entry != entry {
		return attempts{entry: entry}
	}
	return t
}

// firstNames maps each name with the given link ID to the lexically first name of the same file, whose inode it must
// share. It leaves out the names whose records do not match their entries.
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

// repairMetadata applies the synced entry again at each path whose record differs from it, once the path has not
// changed for quietTime.
func (rc *receiver) repairMetadata(now time.Time) {
	if !rc.catalog.Scanned() {
		return
	}
	for path, p := range rc.paths.with(metadataDiffers) {
		if wait := p.repairAt.Sub(now); wait > 0 {
			rc.loop.WakeIn(wait)
			continue
		}
		// A held change is not repaired. The path is checked again when the change is reverted.
		if rc.at(path).held.staysHeld() {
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

// compareAtRest checks the recently changed hard links once more when the node is idle. The first check may have used a
// name that was still changing.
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
	// The pending check has delayed the root, which the next turn can now announce.
	rc.loop.WakeIn(0)
}

// scanIfChanged scans one name of a file if the inode has changed since the last scan. The kernel reports a change only
// under the name that was used for it, and that name may be gone or reused by the time the loop scans it.
func (rc *receiver) scanIfChanged(path string) {
	_, disk, ok := rc.entryAndRecord(path)
	// A file that is queued for a reread after the clock tick needs no scan.
	if !ok || disk.Kind != merkle.File || rc.reread.Has(path, reread.Tick) {
		return
	}
	info, err := rc.root.Lstat(path)
	// A ctime in the future means that the clock was set back. Every scan would then find a change.
	ahead := info.CTime > time.Now().UnixNano()
	// Treat it like an event: the file may have changed in the same clock tick as the last scan.
	v := rc.scanner.verdict(disk, info, changecheck.Evidence{Writes: changecheck.Excluded, Event: true})
	if err != nil || !v.SameContentAndMode() || v == changecheck.Attributes && !ahead {
		rc.markForScan(path)
	}
}

// repairPath makes path match its synced entry, if it still differs. It queues the entry to be applied again or, if
// only the inode is wrong, links the path to the file's first name.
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
		// The file differs from its record, so a scan must record or publish that first.
		rc.markForScan(path)
		rc.countFailedRepair(path, e, 1)
		return
	}
	if fit {
		rc.relinkTo(path, first, e)
		return
	}
	tried.put = true
	rc.paths.setAttempts(path, tried)
	rc.log.Debug("applying the file again: it did not match the synced version", "path", path)
	rc.backlog.fetchFirst(path, nil)
}

// relinkTo replaces the file at path with a hard link to first. After a failure it schedules a retry, unless the disk
// cannot make the link.
func (rc *receiver) relinkTo(path, first string, e *merkle.Entry) {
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
		rc.countFailedRepair(path, e, maxAttempts)
		return
	}
	rc.markForScan(first) // a program is changing one of them
	rc.countFailedRepair(path, e, 1)
}

// countFailedRepair counts n failed attempts to make path match e, and schedules another unless that reaches
// maxAttempts.
func (rc *receiver) countFailedRepair(path string, e *merkle.Entry, n int) {
	tried := rc.attemptsAt(path, e)
	tried.n += n
	rc.paths.setAttempts(path, tried)
	if tried.n < maxAttempts {
		rc.paths.setRepairAt(path, time.Now().Add(waitAgain))
	}
}

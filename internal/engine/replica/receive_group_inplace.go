package replica

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"resonate/internal/engine/disk/inuse"
	"resonate/internal/engine/disk/placer"
	"resonate/internal/engine/safety/reread"
	"resonate/internal/engine/transfer"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/pkg/fs/safefs"
)

// This file has the groups whose directories already exist (see receive_group.go). They consist of the small files that
// are ready in one turn to be created, replaced or deleted, or to get another mode or date, however they were
// announced.
//
// A group only saves work, and decides nothing. The user may change a file while the group is written and flushed. So
// the commit asks reconcile.Next about each version again, and the placer makes all of its usual checks.

// The limits of a group of small files that are applied together, into directories that already exist.
const (
	minForGroups = 4   // groups are formed only while at least this many paths have incoming versions
	maxInPlace   = 128 // a group is full at this many files, because an edit may have to wait until all are applied
)

// joinsGroup adds a version to the group of small files that are applied together with one flush to disk, and reports
// whether it did. The version's next step s must be to write the content that came with its announcement, or to put it
// in place. It must also be a plain change during bulk work: see suitsGroup.
func (rc *receiver) joinsGroup(in *incoming, s reconcile.Step, f *reconcile.Facts) bool {
	writes := s.Do == reconcile.DoFetch && s.For == 0 && f.Incoming.Inline
	if !writes && s.Do != reconcile.DoPut || !rc.suitsGroup(in, s.Plan, f) {
		return false
	}
	w := &groupPath{in: in, entry: in.theirs, displaces: f.LocalState.LastWritten == merkle.File && !alreadyHasContent(in, f)}
	if w.data = in.want.Data; !writes {
		w.data = nil
	} else if w.data == nil {
		w.data = []byte{}
	}
	in.phase = phaseStaged
	rc.groupWithRoom().add(w)
	return true
}

// suitsGroup reports whether a version may be applied together with other small files, once its content is here. That
// must be its first try, and it must be a plain change and a part of bulk work. A user's recent edit is applied alone,
// which takes less time.
func (rc *receiver) suitsGroup(in *incoming, plan reconcile.Plan, f *reconcile.Facts) bool {
	firstTry := in.phase == phaseQueued && !in.alone && !in.failed() && in.local == 0
	isBulk := !in.edit && rc.paths.count(inbound) >= minForGroups
	return firstTry && isBulk && rc.isPlainChange(in, plan, f)
}

// alreadyHasContent reports whether the local file already has the content of the incoming version, so that only its
// metadata can differ.
func alreadyHasContent(in *incoming, f *reconcile.Facts) bool {
	return in.theirs.Live() && f.LocalState.Content
}

// isPlainChange reports whether a plan only creates, changes or deletes a small file that nothing else depends on.
func (rc *receiver) isPlainChange(in *incoming, plan reconcile.Plan, f *reconcile.Facts) bool {
	plain := func(e *merkle.Entry) bool {
		return !e.Live() || e.Kind == merkle.File && e.Link.IsZero() && e.Size <= maxStagedFile
	}
	mine, p := f.LocalState.Synced, &f.LocalState
	switch {
	case plan != reconcile.Plan{Entry: in.theirs}, in.own, in.inBatch != nil, in.order != nil, f.Held != reconcile.NotHeld:
		return false
	case !plain(mine) || !plain(in.theirs) || p.LastWritten != 0 && p.LastWritten != merkle.File || p.Unstorable:
		return false
	case p.LastWritten == 0 && (alreadyHasContent(in, f) || !in.theirs.Live()):
		// There is no file here, and none has to be written.
		return false
	case alreadyHasContent(in, f) && (!mine.Live() || mine.Mode == in.theirs.Mode && mine.MTime == in.theirs.MTime):
		return false
	case alreadyHasContent(in, f) && rc.readOnly.Len() > 0:
		// The file may have been made read-only to show a lock, and may have to get its mode back first.
		return false
	}
	return !rc.affectsOthers(in.path) && !rc.at(dirOf(in.path)).is(noRenames) && rc.allows(groupInPlace, in.path)
}

// affectsOthers reports whether a change at path can alter the decisions about other files, as the change of a rule
// file, a conflict copy, one of git's files or a database's journal can.
func (rc *receiver) affectsOthers(path string) bool {
	_, inGit := reconcile.GitFile(path)
	_, name := merkle.SplitPath(path)
	_, isCopy := reconcile.ParseCopy(name)
	return inGit || isCopy || rc.catalog.AffectsRules(path) || appfiles.MayFollow(path)
}

// bundleJoinsInPlace reports whether the files in the bundle of in may be applied all together, into a directory that
// already exists and has no pending change.
func (rc *receiver) bundleJoinsInPlace(in *incoming) bool {
	inPlace := rc.tree.Kind(in.path) == merkle.Dir && rc.catalog.CurrentDisk(in.path).Kind == merkle.Dir &&
		!rc.at(in.path).is(unpublished|deletePending|keptNonEmpty|noRenames)
	return inPlace && !slices.ContainsFunc(in.bundle.paths, rc.affectsOthers) && rc.bundleJoins(in, groupInPlace)
}

// groupWithRoom returns the group that collects this turn's small files, to apply them together. If that is full, it
// starts the writing of its files, and begins a new one.
func (rc *receiver) groupWithRoom() *applyGroup {
	if b := rc.forming; b != nil && (len(b.paths)+b.bundled >= maxInPlace || b.bytes >= maxStagedBytes) {
		rc.closeForming()
	}
	if rc.forming == nil {
		rc.forming = new(applyGroup)
		rc.loop.WakeIn(0)
	}
	return rc.forming
}

// closeForming starts the writing of the small files that were collected to be applied together, if there are any.
func (rc *receiver) closeForming() {
	if b := rc.forming; b != nil {
		rc.forming = nil
		rc.closeGroup(b)
	}
}

// prepareHistory runs on a worker, and creates the directories in the history for the files that b will replace or
// delete.
func (rc *receiver) prepareHistory(b *applyGroup) {
	made := ""
	for _, w := range b.paths {
		if dir := dirOf(w.in.path); w.displaces && dir != made {
			rc.temps.PrepareHistory(dir)
			made = dir
		}
	}
}

// takeContents hands the temporary files that the worker has written to their versions, and frees the inline data.
func (rc *receiver) takeContents(b *applyGroup) {
	for _, w := range b.paths {
		if w.fromData && w.err == nil {
			rc.backlog.discardContent(w.in)
			w.in.content = placer.Written(w.temp, w.disk, w.blocks)
			rc.bases.Adopt(w.in.path, w.entry.Content, w.data)
		}
		if w.in.content.Ready() || errors.Is(w.err, transfer.ErrOtherBytes) {
			w.in.want.Data = nil
		}
	}
}

// intendAhead logs the intent of a version early, so that one flush to disk makes it durable with those of the other
// files in its group. Putting the file in place then needs no flush of its own: see placer.Prepared.NeedsFlush.
func (rc *receiver) intendAhead(in *incoming) error {
	if rc.flusher == nil {
		return nil
	}
	put := rc.applier.newPut(in.path, in.theirs, &in.content, nil)
	switch put.Action() {
	case placer.Remove:
		in.away = cmp.Or(in.away, rc.applier.tempAt(in.path))
		put.Away = in.away
	case placer.Create, placer.Swap, placer.SetMetadata:
	default:
		return errChangedHere
	}
	_, err := rc.placer.Prepare(put)
	return err
}

// commitInPlace puts the files of b into their existing directories, after they were written and flushed to disk. It
// skips the versions that have failed or are no longer queued. A queued version that it does not apply is then tried
// alone.
func (rc *receiver) commitInPlace(b *applyGroup) {
	var singles []*incoming
	for _, w := range b.paths {
		in, err := w.in, cmp.Or(w.err, b.err)
		failed := err != nil
		if failed {
			rc.log.Debug("file was not applied with its group", "path", in.path, "cause", err)
		}
		in.phase, in.alone = phaseQueued, true
		rc.resume(in.path)
		switch queued := slices.Contains(rc.at(in.path).incoming, in); {
		case w.bundle != nil:
			if queued && !failed && in.bundle == w.bundle && rc.bundleJoinsInPlace(in) {
				rc.putBundle(w)
				rc.enqueueUnwritten(w)
				rc.commitBundle(w)
			}
			if w.temp != "" {
				rc.temps.RemoveTreeOrRetry(w.temp)
			}
		case !queued || b.damaged:
			rc.backlog.discardContent(in)
		case !failed:
			singles = append(singles, in)
		}
	}
	// With a cache, files must enter the history at once and not on a worker, because keepSuperseded needs that time.
	if rc.o.CacheSize > 0 {
		rc.putGroupFiles(singles)
	} else {
		rc.temps.ArchiveBeside(func() { rc.putGroupFiles(singles) })
	}
}

// putGroupFiles applies versions whose contents and intents are durable. It prepares all of them first, so that their
// intents are logged in one write. After one has failed, it leaves the rest to the queue.
func (rc *receiver) putGroupFiles(versions []*incoming) {
	now, puts := time.Now(), make([]placer.Prepared, len(versions))
	rc.bases.CountNew(len(versions), now)
	err := rc.placer.Together(func() error {
		ahead := inuse.CheckAhead(rc.root, rc.filesAt(versions))
		defer ahead.Stop()
		for i, in := range versions {
			puts[i] = rc.prepareInGroup(in, ahead.Closed(i), now)
		}
		return nil
	})
	for i, in := range versions {
		p, at := &puts[i], rc.at(in.path)
		if err != nil || p.Does == placer.Nothing || at.first() != in || at.is(unpublished) {
			continue
		}
		// The user may have written the file since the change was prepared. A swap would detect that and be undone, but
		// a change of metadata cannot, so check again.
		if p.Does == placer.SetMetadata && !rc.isUntouched(in.path, nil) {
			continue
		}
		in.away = ""
		// A failure may have scanned paths and found changes that concern the other versions, so err stays set.
		if err = rc.applier.commitVersion(in, p, nil); err != nil {
			rc.applier.blocked(in, err, now)
			continue
		}
		rc.applier.finish(in, in.theirs)
		rc.endIncoming(in)
	}
}

// filesAt returns, for each version, its path if it replaces or deletes a file there, and "" otherwise. Those files
// must be checked for writers.
func (rc *receiver) filesAt(versions []*incoming) []string {
	paths := make([]string, len(versions))
	for i, in := range versions {
		if rc.catalog.LastDisk(in.path).Kind == merkle.File && (!in.theirs.Live() || in.content.Ready()) {
			paths[i] = in.path
		}
	}
	return paths
}

// prepareInGroup prepares to put a version in place, if that is still its next step and the local file is unchanged.
// Otherwise it returns the zero value, whose action is placer.Nothing. closed is the stat of the file if it is known to
// have no writer, or nil.
func (rc *receiver) prepareInGroup(in *incoming, closed *safefs.Info, now time.Time) (none placer.Prepared) {
	if rc.at(in.path).first() != in {
		return none
	}
	in.phase = phaseFlushed
	f := rc.backlog.facts(in.path, rc.at(in.path), now)
	s, o := rc.planner.step(in, &f, now)
	in.phase = phaseQueued
	if s.Do != reconcile.DoPut || o.exists() || f.Change.Found || !rc.isPlainChange(in, s.Plan, &f) || !rc.isUntouched(in.path, closed) {
		return none
	}
	put := rc.applier.newPut(in.path, in.theirs, &in.content, nil)
	if put.Away, put.InGroup, put.NoWriter = in.away, true, closed != nil; put.InPlace != alreadyHasContent(in, &f) {
		return none
	}
	if p, ready, _ := rc.applier.preparePut(put, noFlush); ready {
		return p
	}
	return none
}

// isUntouched reports whether path is on disk exactly as recorded, so that verifyUnchanged would accept it. Unlike
// verifyUnchanged, it starts no scan if the path differs. known is the path's stat, or nil.
func (rc *receiver) isUntouched(path string, known *safefs.Info) bool {
	var info safefs.Info
	var err error
	if known != nil {
		info = *known
	} else {
		info, err = rc.root.Lstat(path)
	}
	if have := rc.catalog.LastDisk(path); have.Kind != 0 {
		return err == nil && folder.SameDisk(have, info) && !rc.reread.Has(path, reread.Boot) && rc.scanner.attributesAsRecorded(path, info)
	}
	return rc.isAbsent(path, err)
}

// putBundle renames the written files of w's bundle into their directory, which already exists. It never replaces a
// file, since the user may have created the name meanwhile. A file that cannot be renamed is applied alone later.
func (rc *receiver) putBundle(w *groupPath) {
	written, placed := w.written, newBundled(len(w.written.Files))
	for i, temp := range written.Files.Paths(w.temp) {
		path, disk := written.paths[i], written.Disk(i)
		rc.applier.noteOwnWrite(path, disk)
		before := time.Now()
		now, err := rc.placer.AddAndStat("build.add", temp, path)
		if err != nil {
			rc.ownWrites.Drop(path)
			rc.log.Debug("file was not applied with its bundle", "path", path, "cause", err)
			w.unwritten = append(w.unwritten, path)
			continue
		}
		rc.ownWrites.Renamed(path, now.CTime)
		disk.ReadAt = lookedAfter(before)
		rc.applier.recordPlaced(&disk, now)
		placed.add(path, written.Files[i], disk, written.Blocks(i), written.contents[i])
	}
	w.written = placed
	// The directory's mtime needs only the newest file to be reported.
	if len(placed.Files) > 0 {
		last := slices.MaxFunc(placed.Files, func(f, g merkle.BundledFile) int { return cmp.Compare(f.MTime, g.MTime) })
		in := w.bundle.version(merkle.Join(w.in.path, last.Name))
		rc.applier.noteApplied(in, nil, in.theirs)
	}
}

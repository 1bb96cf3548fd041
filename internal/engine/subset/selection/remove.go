package selection

import (
	"cmp"
	"maps"
	"slices"

	"resonate/internal/engine/disk/placer"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/intent"
	"resonate/internal/folder"
	"resonate/internal/folder/ignore"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// This file removes the files that a peer stores from the directories that are being freed.

// So many files, or bytes, are read and then removed at a time. Each group costs a flush.
const (
	groupFiles = 128
	groupBytes = 1 << 30
)

// removeAll removes what it may, and ends the freeing of the directories in which nothing else is synced.
func (r *round) removeAll() error {
	for _, d := range r.dirs {
		if d.covered {
			if err := r.remove(d); err != nil {
				return err
			}
			unconfirmed := slices.ContainsFunc(d.files, func(f *file) bool { return !f.stored })
			d.done = !unconfirmed && len(d.changed) == 0 && len(d.occupied) == 0
		}
	}
	if len(r.dirs) == 0 {
		return nil
	}
	// A deletion that the user has made meanwhile must be held, and a file that was just arriving must go too.
	if err := r.Host.AwaitFound(r.ctx); err != nil {
		return err
	}
	return r.do(func() error {
		var done []string
		for _, d := range r.dirs {
			if d.done && (r.Host.Unsent(d.path) || r.hasFiles(d.path)) {
				d.done, d.unsent = false, true
			} else if d.done {
				done = append(done, d.path)
			}
		}
		_, err := r.rules.Freed(done)
		return err
	})
}

// hasFiles reports whether a synced file other than a rule file is on the disk below dir.
func (r *round) hasFiles(dir string) bool {
	for path, e := range r.tree.All(dir) {
		if p := r.Catalog.Presence(path); !e.IsDir() && !catalog.IsRuleFile(path) && (p == catalog.Here || p == catalog.Behind) {
			return true
		}
	}
	return false
}

// remove removes the confirmed files of a directory, and then its empty directories. A rule file goes only as the last
// one in its directory: what it ignores would otherwise be sent.
func (r *round) remove(d *directory) error {
	var group []*file
	var bytes int64
	ruleFiles := make(map[string]*file)
	for _, f := range d.files {
		switch {
		case !f.stored:
		case catalog.IsRuleFile(f.path):
			ruleFiles[f.path] = f
		default:
			group, bytes = append(group, f), bytes+f.info.Size
		}
		if len(group) == groupFiles || bytes >= groupBytes {
			if err := r.removeFiles(d, group); err != nil {
				return err
			}
			group, bytes = nil, 0
		}
	}
	if err := r.removeFiles(d, group); err != nil {
		return err
	}
	return r.removeDirs(d, ruleFiles)
}

// removeFiles reads files once more, and removes those that have their synced content. A program may have kept the
// size and the mtime.
func (r *round) removeFiles(d *directory, files []*file) error {
	var equal []*file
	for _, f := range files {
		switch same, err := r.hasSyncedContent(f); {
		case r.ctx.Err() != nil:
			return r.ctx.Err()
		case err != nil || f.info.Links > 1:
			d.occupied = append(d.occupied, f.path)
		case !same:
			d.changed = append(d.changed, f.path)
		default:
			equal = append(equal, f)
		}
	}
	if len(equal) == 0 {
		return nil
	}
	return r.do(func() error {
		regular, links := make(map[string]*file), make(map[string]*file)
		for _, f := range equal {
			switch {
			case !r.isUntouched(f):
			case f.info.Kind == safefs.Symlink:
				links[f.path] = f
			default:
				regular[f.path] = f
			}
		}
		r.evict(slices.Sorted(maps.Keys(links)), func(path, away string) bool { return r.removeLink(links[path], away) })
		r.Host.Evict(slices.Sorted(maps.Keys(regular)), func(path string) bool { return r.isUntouched(regular[path]) })
		for _, f := range equal {
			if r.Catalog.LastDisk(f.path).Kind == 0 {
				r.progress = true
			} else {
				d.occupied = append(d.occupied, f.path)
			}
		}
		return nil
	})
}

func (r *round) hasSyncedContent(f *file) (bool, error) {
	if f.info.Kind == safefs.Symlink {
		target, err := r.root.Readlink(f.path)
		return target == f.entry.Target, err
	}
	if f.info.Links > 1 { // it stays in any case
		return false, nil
	}
	file, err := r.root.OpenFile(f.path)
	if err != nil {
		return false, err
	}
	defer file.Close()
	blocks, buffer, err := merkle.SplitFile(r.Folder.Reader(r.ctx, file, false), r.buffer)
	r.buffer = buffer
	return blocks.Root() == f.entry.Content, err
}

// isUntouched reports whether a file, its entry and its record are as they were before the file was read.
func (r *round) isUntouched(f *file) bool {
	rec := r.Catalog.Record(f.path)
	if r.Catalog.Presence(f.path) != catalog.Here || r.Host.Busy(f.path) || !merkle.SameEntry(r.tree.Get(f.path), f.entry) {
		return false
	}
	now, err := r.root.Lstat(f.path)
	return err == nil && folder.SameDisk(rec.Disk(), now) && now.CTime == f.info.CTime
}

// removeLink removes a symbolic link. A user may put a file in its place in the same instant.
func (r *round) removeLink(f *file, away string) bool {
	_, err := r.Placer().MoveAway(placer.AwayLabels{Away: "evict.move", Back: "evict.back"}, f.path, away, func() error {
		if target, err := r.root.Readlink(away); err != nil || target != f.entry.Target {
			return catalog.ErrChanged
		}
		return nil
	})
	if err == nil {
		r.Temps.RemoveOrRetry("evict.remove", away)
	}
	return err == nil
}

// removeDirs removes the directories of d that are empty, or hold only a confirmed rule file.
func (r *round) removeDirs(d *directory, ruleFiles map[string]*file) error {
	var group []string
	for _, dir := range d.subdirs {
		ruleFile := ruleFiles[merkle.Join(dir, ignore.Name)]
		if ruleFile != nil || len(group) == groupFiles {
			if err := r.removeEmpty(group); err != nil {
				return err
			}
			group = nil
		}
		if ruleFile != nil && r.holdsOne(dir) {
			if err := r.removeFiles(d, []*file{ruleFile}); err != nil {
				return err
			}
		}
		group = append(group, dir)
	}
	return r.removeEmpty(group)
}

func (r *round) holdsOne(dir string) bool {
	entries, err := r.root.ReadDir(dir)
	return err == nil && len(entries) == 1
}

// removeEmpty removes those of some synced directories that are empty, in order.
func (r *round) removeEmpty(dirs []string) error {
	return r.do(func() error {
		unsynced := func(dir string) bool { return r.Catalog.Presence(dir) != catalog.Here || r.Host.Busy(dir) }
		r.evict(slices.DeleteFunc(dirs, unsynced), func(dir, _ string) bool {
			return r.Placer().RemoveEmpty("evict.rmdir", dir) == nil
		})
		return nil
	})
}

// evict is Host.Evict for links and directories. remove may move its path to away, and reports whether it is gone.
func (r *round) evict(paths []string, remove func(path, away string) bool) {
	if len(paths) == 0 {
		return
	}
	intents := make([]index.Intent, len(paths))
	for i, path := range paths {
		absent := &index.Record{Entry: r.tree.Get(path)}
		intents[i] = intent.Evict(path, absent, r.Catalog.CurrentDisk(path), r.Folder.TempName())
	}
	err := cmp.Or(r.Catalog.WriteAhead(intents...), r.Host.Flush())
	for i, path := range paths {
		if r.Catalog.RecordChanged(path); err == nil && remove(path, intents[i].Temp) {
			r.Host.Removed(path)
			r.progress = true
		}
	}
}

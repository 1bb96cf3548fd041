package selection

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/ignore"
	"resonate/merkle"
	"resonate/replica/internal/catalog"
	"resonate/replica/internal/placer"
)

// This file removes the files that a peer stores from the directories that are left.

// So many files, or bytes, are read and then removed at a time. Each group costs a flush.
const (
	groupFiles = 128
	groupBytes = 1 << 30
)

// commitPoll is how often an idle loop checks whether the index is written.
const commitPoll = 20 * time.Millisecond

func (r *round) removeAll() error {
	left := slices.DeleteFunc(slices.Clone(r.dirs), func(d *directory) bool { return d.leaving })
	if err := r.markIgnored(left); err != nil {
		return err
	}
	var gone []string
	for _, d := range left {
		if err := r.remove(d); err != nil {
			return err
		}
		if !d.gone {
			continue
		}
		parent, _ := merkle.SplitPath(d.path)
		if err := r.root.SyncDir(cmp.Or(parent, ".")); err != nil && !folder.Absent(err) {
			return err
		}
		gone = append(gone, d.path)
	}
	if len(gone) == 0 {
		return nil
	}
	return r.do(func() error { return r.apply(r.rules.Freed(gone)) })
}

// markIgnored flags all records in the directories as ignored, and returns when the index has that.
func (r *round) markIgnored(dirs []*directory) error {
	var unsaved []string
	mark := func(path string) {
		if r.Host.MarkIgnored(path); r.Catalog.IsDirty(path) {
			unsaved = append(unsaved, path)
		}
	}
	for _, d := range dirs {
		err := r.do(func() error {
			mark(d.path)
			for path := range r.tree.All(d.path) {
				mark(path)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return r.Loop.AwaitEvery(r.ctx, commitPoll, func() bool {
		if len(dirs) > 0 && r.Catalog.Committing() { // it may fail, which makes its paths dirty again
			return false
		}
		unsaved = slices.DeleteFunc(unsaved, func(path string) bool { return !r.Catalog.IsDirty(path) })
		return len(unsaved) == 0
	})
}

// remove removes the confirmed files of a directory, and then its empty directories. A rule file goes only as the last
// one in its directory: what it ignores would otherwise be sent when that is selected again.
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
	err := r.removeFiles(d, group)
	for i := 0; i < len(d.subdirs) && err == nil; i++ {
		err = r.removeDir(d, d.subdirs[i], ruleFiles[merkle.Join(d.subdirs[i], ignore.Name)])
	}
	return err
}

// removeFiles reads files once more, and removes those that have their synced content. No watcher reports a change in
// an ignored directory, and a program may have kept the size and the mtime.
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
		regular := make(map[string]*file)
		for _, f := range equal {
			switch {
			case !r.isUntouched(f):
			case f.info.Kind == beneath.Symlink:
				r.removeLink(f)
			default:
				regular[f.path] = f
			}
		}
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
	if f.info.Kind == beneath.Symlink {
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
	if rec == nil || !rec.Ignored || rec.Behind || !merkle.SameEntry(r.tree.Get(f.path), f.entry) {
		return false
	}
	now, err := r.root.Lstat(f.path)
	return err == nil && folder.SameDisk(rec.Disk(), now) && now.CTime == f.info.CTime && !r.rules.IgnoredOtherwise(f.path, false)
}

// removeLink removes a symbolic link. A user may put a file in its place in the same instant.
func (r *round) removeLink(f *file) {
	away := r.Folder.TempName()
	_, err := r.Placer().MoveAway(placer.AwayLabels{Away: "evict.move", Back: "evict.back"}, f.path, away, func() error {
		if target, err := r.root.Readlink(away); err != nil || target != f.entry.Target {
			return catalog.ErrChanged
		}
		return nil
	})
	if err == nil {
		r.Host.Removed(f.path)
		r.Temps.RemoveOrRetry("evict.remove", away)
	}
}

// removeDir removes a directory of d if it is empty, or holds only its confirmed rule file, which may be nil.
func (r *round) removeDir(d *directory, dir string, ruleFile *file) error {
	if ruleFile != nil {
		if entries, err := r.root.ReadDir(dir); err != nil || len(entries) > 1 {
			return nil
		}
		if err := r.removeFiles(d, []*file{ruleFile}); err != nil {
			return err
		}
	}
	return r.do(func() error {
		rec := r.Catalog.Record(dir)
		if rec != nil && rec.Kind != 0 && !rec.Ignored {
			return nil
		}
		if r.Placer().InWritable(dir, func() error { return r.root.RemoveDir("evict.rmdir", dir) }) == nil {
			r.Host.Removed(dir)
			r.progress, d.gone = true, dir == d.path
		}
		return nil
	})
}

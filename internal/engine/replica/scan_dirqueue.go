package replica

import (
	"slices"
	"strings"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/disk/leakguard"
	"resonate/internal/engine/disk/reader"
	"resonate/internal/folder"
)

// This file has the queues in which new directories wait to be read (scan_newdir.go), and divides them into subtrees.

// A dirQueue has the new directories that wait to be read. Events have their own, and do not wait behind a scan.
type dirQueue struct {
	trigger changecheck.Trigger
	dirs    []*newDir
	files   int      // in dirs, and being read
	reading *subtree // nil: none

	postponed []postponedDirs // they count in files too
}

// postponedDirs are read when their wait has ended or turned out long. Other directories go ahead of them.
type postponedDirs struct {
	wait *leakguard.Wait
	dirs []*newDir
}

// add appends a directory, whose wait may be nil.
func (l *dirQueue) add(d *newDir, wait *leakguard.Wait) {
	d.lane = l
	l.files += len(d.files)
	switch last := len(l.postponed) - 1; {
	case !wait.MayEndSoon():
		l.dirs = append(l.dirs, d)
	case last >= 0 && l.postponed[last].wait == wait:
		l.postponed[last].dirs = append(l.postponed[last].dirs, d)
	default:
		l.postponed = append(l.postponed, postponedDirs{wait, []*newDir{d}})
	}
}

// resumePostponed puts the directories that are due at the front, since those below them may be in the lane already.
func (l *dirQueue) resumePostponed() {
	var due []*newDir
	l.postponed = slices.DeleteFunc(l.postponed, func(p postponedDirs) bool {
		if p.wait.MayEndSoon() {
			return false
		}
		due = append(due, p.dirs...)
		return true
	})
	l.dirs = slices.Insert(l.dirs, 0, due...)
}

// begin hands the next subtree to the readers. seen is how often the watcher has reported something.
func (l *dirQueue) begin(readers *reader.Pool, seen int) *subtree {
	t := l.next()
	jobs := make([]reader.Job, 0, t.files)
	for _, p := range t.portions {
		for _, s := range p.files[:p.count] {
			jobs = append(jobs, reader.Job{Path: s.path, Size: s.info.Size, Trigger: l.trigger, Seen: seen})
		}
	}
	t.Group = readers.ReadGroup(jobs)
	return t
}

// next takes as much as a peer can stage at once. It splits a directory tree only if it can never fit.
func (l *dirQueue) next() *subtree {
	t := &subtree{lane: l}
	for len(l.dirs) > 0 {
		n := l.fitting(t)
		if n == 0 && len(t.portions) > 0 {
			break
		}
		if n == 0 {
			if t.take(l.dirs[0]) {
				l.dirs[0], l.dirs = nil, l.dirs[1:]
			}
			break
		}
		for _, d := range l.dirs[:n] {
			t.take(d)
		}
		clear(l.dirs[:n]) // or their listings would stay in memory until the last is read
		l.dirs = l.dirs[n:]
	}
	if len(l.dirs) == 0 {
		l.dirs = nil
	}
	return t
}

// fitting returns the number of directories in the first directory's tree, or 0 if t has no room for them all.
func (l *dirQueue) fitting(t *subtree) (n int) {
	entries, bytes, below := t.files+len(t.portions), t.bytes, folder.Below(l.dirs[0].path)
	for ; n < len(l.dirs) && below(l.dirs[n].path); n++ {
		entries += 1 + len(l.dirs[n].files)
		if bytes += l.dirs[n].bytes; entries > maxStaged || bytes > maxStagedBytes {
			return 0
		}
	}
	return n
}

// take adds as many files of a directory as fit, and reports whether that was all of them.
func (t *subtree) take(d *newDir) bool {
	if d.taken {
		return true
	}
	p := portion{newDir: d, first: !d.begun}
	if d.begun = true; p.first { // so that the names of its bundles do not interleave
		slices.SortFunc(d.files, func(a, b statResult) int { return strings.Compare(a.path, b.path) })
	}
	for ; p.count < len(d.files) && t.files < maxStaged && t.bytes+d.files[p.count].info.Size <= maxStagedBytes; p.count++ {
		t.files++
		t.bytes += d.files[p.count].info.Size
		d.bytes -= d.files[p.count].info.Size
	}
	t.portions = append(t.portions, p)
	return p.count == len(d.files)
}

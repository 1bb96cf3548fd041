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

// A dirQueue, also called a lane, has new directories that wait to be read. Those that events have reported have their
// own queue, so that they do not wait behind a long walk.
type dirQueue struct {
	trigger changecheck.Trigger
	dirs    []*newDir
	files   int // the number of files in dirs, postponed and reading
	// reading has the directories whose files the workers are reading now, or is nil.
	reading *subtree

	postponed []postponedDirs
}

// postponedDirs are directories that share a wait for a rule file, which may still be on its way (see package
// leakguard). They are read when the wait has ended or has turned out to be long. Other directories go ahead meanwhile.
type postponedDirs struct {
	wait *leakguard.Wait
	dirs []*newDir
}

// add appends d to the queue, or postpones it if its wait for a rule file may end soon. wait may be nil.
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

// resumePostponed moves the postponed directories that are due to the front of the queue. They must come before their
// subdirectories, which may be queued already.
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

// begin takes the next directories from the queue, and has the workers read their files. seen is the number of batches
// of events so far, by which stillAsRead later knows whether any event has come since.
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

// next removes the directories to read next from the queue: as many whole directory trees as fit into maxStaged entries
// and maxStagedBytes, which a peer can apply in one step. A tree is split only if it is too large even by itself.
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
		clear(l.dirs[:n]) // the array would keep their listings in memory
		l.dirs = l.dirs[n:]
	}
	if len(l.dirs) == 0 {
		l.dirs = nil
	}
	return t
}

// fitting returns the length of the run at the front of the queue that consists of the first directory and those below
// it. It returns 0 if t has no room for all of them.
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

// take adds as many files of the new directory d to t as the limits on their number and size allow, and reports whether
// that was all of them.
func (t *subtree) take(d *newDir) bool {
	if d.taken {
		return true
	}
	p := portion{newDir: d, first: !d.begun}
	if d.begun = true; p.first { // sorted, so that each bundle gets its own range of names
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

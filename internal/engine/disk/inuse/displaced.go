package inuse

import (
	"cmp"
	"log/slog"
	"slices"
	"sync"
	"time"

	"resonate/internal/folder"
	"resonate/internal/folder/statefile"
	"resonate/pkg/encoding/wire"
	"resonate/pkg/fs/safefs"
)

// Some systems cannot tell whether a file is open, and none tells it of another user's file. Such a file is replaced,
// and a program may go on writing to it in the history. So its size and mtime are compared until the next boot.

const (
	maxDisplaced = 4096 // those that were written longest ago are dropped
	// A file is also checked between scans, at doubling intervals within these bounds.
	firstPoll, lastPoll = time.Second, 10 * time.Minute
)

// A Kept is a file in the history.
type Kept struct {
	File string
	Path string // from which it was displaced

	size, mtime int64
	since, due  time.Time // of the polling; zero: it is over
}

// Displaced lists the files in the history that a program may have open for writing. It is safe for concurrent use.
type Displaced struct {
	folder *folder.Folder
	boot   string
	blind  bool // the disk shows no open files
	log    *slog.Logger

	mu       sync.Mutex
	files    []Kept
	visible  map[uint32]bool // the users whose open files the system has been found to show
	changed  bool            // since it was saved
	next     time.Time       // when Written has work; zero: never
	checkAll bool
}

// LoadDisplaced returns the list of a folder, which is empty after a new boot. blind says that its disk shows no open
// files.
func LoadDisplaced(f *folder.Folder, boot string, blind bool, log *slog.Logger) *Displaced {
	d := &Displaced{folder: f, blind: blind, log: log, visible: make(map[uint32]bool), checkAll: true}
	err := statefile.Displaced.LoadMessage(f.State, d.fields)
	if err != nil {
		log.Warn("cannot read the list of replaced files that may be open: later writes to them are only in the history", "cause", err)
	}
	if err != nil || d.boot != boot {
		d.boot, d.files = boot, nil
	}
	return d
}

// fields describes the stored form. The numbers are part of the format.
func (d *Displaced) fields(c *wire.Codec) {
	wire.String(c, 1, &d.boot)
	wire.List(c, 2, &d.files, maxDisplaced, func(k *Kept, c *wire.Codec) {
		wire.String(c, 1, &k.File)
		wire.String(c, 2, &k.Path)
		wire.Fixed(c, 3, &k.size)
		wire.Fixed(c, 4, &k.mtime)
	})
}

// Note is called with each file that has moved from path to the history, and reports whether it lists that. One
// with other names changes with those.
func (d *Displaced) Note(file, path string, info safefs.Info) (listed bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if info.Kind != safefs.File || info.Links > 1 || !d.mayBeOpen(file, info) {
		return false
	}
	if len(d.files) >= maxDisplaced {
		slices.SortFunc(d.files, func(a, b Kept) int { return cmp.Compare(b.mtime, a.mtime) })
		d.files = d.files[:maxDisplaced-maxDisplaced/8]
	}
	now := time.Now()
	d.files = append(d.files, Kept{File: file, Path: path, size: info.Size, mtime: info.MTime, since: now, due: now.Add(firstPoll)})
	if d.changed = true; d.next.IsZero() || d.next.After(now.Add(firstPoll)) {
		d.next = now.Add(firstPoll)
	}
	return true
}

// mayBeOpen reports whether the check for a writer, which has preceded the move, may have missed one.
func (d *Displaced) mayBeOpen(file string, info safefs.Info) bool {
	if d.blind || d.visible[info.UID] {
		return d.blind
	}
	busy, err := d.folder.Root.BusyWriting(file)
	d.visible[info.UID] = err == nil
	return busy || err != nil
}

// CheckAll has the next call of Written check every file.
func (d *Displaced) CheckAll() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.checkAll = true
}

// Written checks the files that are due. It takes those that have changed off the list, and returns them, with how
// soon it has to be called again, or 0.
func (d *Displaced) Written(now time.Time) (written []Kept, next time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.checkAll || !d.next.IsZero() && !now.Before(d.next) {
		written = d.check(now)
		d.save()
	}
	if d.next.IsZero() {
		return written, 0
	}
	return written, d.next.Sub(now)
}

func (d *Displaced) check(now time.Time) (written []Kept) {
	all, files := d.checkAll, d.files
	d.files, d.next, d.checkAll = files[:0], time.Time{}, false
	for _, k := range files {
		if isDue := !k.due.IsZero() && !now.Before(k.due); isDue || all {
			info, err := d.folder.Root.Lstat(k.File)
			if err == nil && (info.Size != k.size || info.MTime != k.mtime) {
				written, d.changed = append(written, k), true
				continue
			}
			if folder.Absent(err) { // it has expired
				d.changed = true
				continue
			}
			if age := now.Sub(k.since); age > lastPoll {
				k.due = time.Time{}
			} else if isDue {
				k.due = now.Add(age)
			}
		}
		if d.files = append(d.files, k); !k.due.IsZero() && (d.next.IsZero() || k.due.Before(d.next)) {
			d.next = k.due
		}
	}
	if soonest := now.Add(firstPoll); !d.next.IsZero() && d.next.Before(soonest) {
		d.next = soonest
	}
	return written
}

// Save stores the list for the next run.
func (d *Displaced) Save() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.save()
}

func (d *Displaced) save() {
	if !d.changed {
		return
	}
	d.changed = false
	if err := statefile.Displaced.Write(d.folder.State, wire.Append(nil, d.fields)); err != nil {
		d.log.Warn("cannot save the list of replaced files that may be open: close them before a restart", "cause", err)
	}
}

package checkpoint

import (
	"maps"
	"reflect"
	"slices"
	"time"

	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// After a prediction, a database rests for leastRest, and for the time that its reads would take at readRate. So one
// that keeps changing costs little, and one that was idle is predicted at once.
const (
	leastRest = 100 * time.Millisecond
	readRate  = 2 << 20 // bytes per second
)

// ProcessChanges does the work that Note has found. The loop calls it in each turn.
func (t *Tracker) ProcessChanges(now time.Time) {
	t.examineChanged()
	for path := range t.unsettled {
		d := t.databases[path]
		if !d.Claims.Covers(d.Had) && t.isCurrent(path, d) {
			d.prove(t.o.Catalog.Seen())
		}
		switch {
		case d.needsPrediction() && now.Before(d.restUntil):
			t.o.Loop.WakeIn(d.restUntil.Sub(now))
		case d.needsPrediction() && t.working == nil:
			t.start(path, d)
		case !d.needsPrediction() && d != t.working:
			if t.save(d); d.Claims.Covers(d.Had) {
				delete(t.unsettled, path)
			}
		}
	}
}

// Finish makes the predictions that are left, as far as it gets until the deadline, and stores all. Call it when the
// loop and its workers have ended.
func (t *Tracker) Finish(deadline time.Time) {
	if t.examineChanged(); t.working != nil { // its result was dropped
		t.working.tried = merkle.Component{}
	}
	for _, path := range slices.Sorted(maps.Keys(t.unsettled)) {
		d := t.databases[path]
		if d.needsPrediction() && time.Now().Before(deadline) {
			if p := t.prediction(path, d); p != nil {
				d.setResult(t.run(p))
			}
		}
		t.save(d)
	}
}

func (t *Tracker) examineChanged() {
	for path := range t.changed {
		t.examine(path)
	}
}

// examine brings the facts of a database up to date with the catalog.
func (t *Tracker) examine(path string) {
	delete(t.changed, path)
	d, e, log := t.databases[path], t.onDisk(path), t.onDisk(appfiles.Log(path))
	if log != nil && log.Size == 0 {
		log = nil
	}
	switch {
	case d == nil && log == nil:
		return
	case d == nil:
		d = &database{Path: []byte(path)}
		t.databases[path] = d
	case log == nil && t.isOver(path, d, e):
		t.forget(path)
		return
	}
	if t.unsettled[path] = true; t.o.Catalog.LastDisk(path).Kind != merkle.File { // it may be downloaded later
		return
	}
	if e != nil && e.Content != d.Content {
		d.facts = facts{Path: d.Path, Content: e.Content, Log: d.Log}
	}
	if log == nil || log.Version.Origin() == d.Log {
		return
	}
	d.Log = log.Version.Origin()
	d.setResult(pages{})
	d.Follows = e != nil && t.isAsRecorded(path) && t.isDatabase(path)
	if d.Follows && d.Log.Node == t.self && d.First == 0 {
		d.First = d.Log.Stamp
	}
	if d.Follows && d.Log.Node != t.self && t.seesPrograms(path) {
		d.Had, d.Uncertain = d.Had.With(d.Log.Node, d.Log.Stamp), d.Uncertain || log.Version.Uncertainty != nil
	}
}

// isOver reports whether the facts of a database without a log are of no more use. e is its version on the disk, or
// nil. They are still needed if a program here has removed the log, and its change of the database is yet to be
// published.
func (t *Tracker) isOver(path string, d *database, e *merkle.Entry) bool {
	if e != nil && e.Content != d.Content || t.o.Catalog.LastDisk(path).Kind != merkle.File {
		return true
	}
	log := t.o.Catalog.Tree.Get(appfiles.Log(path))
	return t.o.Catalog.LastDisk(appfiles.Log(path)).Size == 0 && (log == nil || log.Version.Author != t.self)
}

// onDisk returns the synced version of a file if the record says that this disk has it, or else nil.
func (t *Tracker) onDisk(path string) *merkle.Entry {
	e, rec := t.o.Catalog.Tree.Get(path), t.o.Catalog.Record(path)
	if !e.Live() || e.Kind != merkle.File || !rec.HoldsSyncedFile() || rec.Suspect || rec.Size != e.Size {
		return nil
	}
	return e
}

// isCurrent reports whether the facts of a database are about its synced version.
func (t *Tracker) isCurrent(path string, d *database) bool {
	e := t.onDisk(path)
	return e != nil && e.Content == d.Content
}

func (t *Tracker) isAsRecorded(path string) bool {
	info, err := t.o.Folder.Root.Lstat(path)
	return err == nil && folder.SameDisk(t.o.Catalog.LastDisk(path), info)
}

func (t *Tracker) isDatabase(path string) bool {
	return appfiles.IsDatabase(t.o.Folder.Root.OpenFile)(path)
}

// seesPrograms reports whether the system tells if a program has a file open. It does not for another user's file
// that is not locked.
func (t *Tracker) seesPrograms(path string) bool {
	_, err := t.o.Folder.Root.BusyWriting(path)
	return t.o.SeesOpenFiles && err == nil
}

// prediction returns the one for the last log of a database, or nil if it cannot be made.
func (t *Tracker) prediction(path string, d *database) *prediction {
	d.tried = d.Log
	log := t.onDisk(appfiles.Log(path))
	if log == nil || log.Version.Origin() != d.Log || log.Size > maxLog {
		return nil
	}
	blocks := t.o.Catalog.BlocksOf(path, d.Content)
	if blocks == nil {
		return nil
	}
	return &prediction{database: path, log: appfiles.Log(path), blocks: blocks, logContent: log.Content, logSize: log.Size}
}

// start starts a worker for the prediction of a database.
func (t *Tracker) start(path string, d *database) {
	p, content, log := t.prediction(path, d), d.Content, d.Log
	if p == nil {
		t.o.Loop.WakeIn(0)
		return
	}
	t.working = d
	t.o.Loop.Go(func() {
		result := t.run(p)
		t.o.Loop.Post(func() {
			t.working, d.restUntil = nil, time.Now().Add(leastRest+time.Duration(p.read)*(time.Second/readRate))
			if d.Content == content && d.Log == log && d.Follows {
				d.setResult(result)
			}
			if t.databases[path] == d {
				t.save(d)
			}
		})
	})
}

// run returns the result of a prediction, or zero. Any goroutine may call it.
func (t *Tracker) run(p *prediction) pages {
	result, err := p.run(t.o.Folder.Root)
	if err != nil {
		t.o.Log.Debug("cannot predict the checkpoint of a database", "path", p.database, "cause", err)
		return pages{}
	}
	return result
}

// save stores the facts of a database if they have changed.
func (t *Tracker) save(d *database) {
	if reflect.DeepEqual(d.facts, d.stored) || !d.Follows && d.stored.Path == nil {
		return
	}
	d.stored = d.facts
	if err := t.store.save(d.facts); err != nil {
		t.o.Log.Debug("cannot store what is known of a database", "path", string(d.Path), "cause", err)
	}
}

func (t *Tracker) forget(path string) {
	if t.databases[path].stored.Path != nil {
		if err := t.store.remove(path); err != nil {
			t.o.Log.Debug("cannot remove what is known of a database", "path", path, "cause", err)
		}
	}
	delete(t.databases, path)
	delete(t.unsettled, path)
}

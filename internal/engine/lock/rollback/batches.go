package rollback

import (
	"log/slog"
	"maps"

	"resonate/internal/folder/statefile"
	"resonate/locking"
)

// This file lists the locks under which commands are running. The changes in each lock's scope are held back as a
// batch, and are published as one operation when the command ends. The list is saved, because a command outlives a
// restart of the daemon.

// Batches lists the open batches by their locks. It belongs to a replica's loop.
type Batches struct {
	state string
	log   *slog.Logger
	open  map[locking.RequestID]locking.Scope
}

// LoadBatches reads the batches that the last run has left open from the state directory, and adds those in more.
func LoadBatches(state string, more map[locking.RequestID]locking.Scope, log *slog.Logger) *Batches {
	l := &Batches{state: state, log: log, open: make(map[locking.RequestID]locking.Scope)}
	var id []byte
	var s locking.Scope
	_ = statefile.Batches.Scan(state, func() { // without the list, changes are published one by one
		if len(id) == len(locking.RequestID{}) {
			l.open[locking.RequestID(id)] = s
		}
	}, &id, &s.Kind, &s.Path)
	maps.Copy(l.open, more)
	return l
}

// Add opens the batch of a lock.
func (l *Batches) Add(id locking.RequestID, s locking.Scope) {
	l.open[id] = s
	l.save()
}

// Drop ends the batch of a lock, if there is one.
func (l *Batches) Drop(id locking.RequestID) {
	if _, open := l.open[id]; open {
		delete(l.open, id)
		l.save()
	}
}

// Len returns how many batches are open.
func (l *Batches) Len() int { return len(l.open) }

// All returns a copy of the list.
func (l *Batches) All() map[locking.RequestID]locking.Scope { return maps.Clone(l.open) }

// Covers reports whether path is in the scope of an open batch.
func (l *Batches) Covers(path string) bool {
	for _, s := range l.open {
		if s.Covers(locking.Scope{Kind: locking.OnePath, Path: path}) {
			return true
		}
	}
	return false
}

func (l *Batches) save() {
	var text []byte
	for id, s := range l.open {
		text = statefile.Batches.AppendLine(text, id, s.Kind, s.Path)
	}
	if err := statefile.Batches.Write(l.state, text); err != nil {
		l.log.Debug("cannot save the list of changes made under locks", "cause", err)
	}
}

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

// Batches lists the locks under which commands are running, and whose changes are held back to be published together.
// It belongs to a replica's loop.
type Batches struct {
	state string
	log   *slog.Logger
	open  map[locking.RequestID]locking.Scope
}

// LoadBatches reads from the state directory the locks whose changes the last run was still holding back, and adds
// those in more.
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

// Add starts to hold back the changes in s, the scope of the lock id.
func (l *Batches) Add(id locking.RequestID, s locking.Scope) {
	l.open[id] = s
	l.save()
}

// Drop stops holding back the changes under a lock, if it is in the list.
func (l *Batches) Drop(id locking.RequestID) {
	if _, open := l.open[id]; open {
		delete(l.open, id)
		l.save()
	}
}

// Len returns the number of locks whose changes are held back.
func (l *Batches) Len() int { return len(l.open) }

// All returns a copy of the list.
func (l *Batches) All() map[locking.RequestID]locking.Scope { return maps.Clone(l.open) }

// Covers reports whether path is in the scope of a lock whose changes are held back.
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

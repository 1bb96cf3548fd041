package catalog

import (
	"encoding/binary"

	"resonate/internal/folder/statefile"
	"resonate/merkle"
)

// A deletion is no change for the peers if none of them ever had the path, as with an editor's swap file. An entry does
// not tell when its path appeared, so this file keeps that until a peer has the entry.

// A lifetime has the stamps of this node's first and last version of a path. first is 0 if a peer had the path before.
// The two common cases have none, so that a large import or deletion costs no memory: a live entry without a lifetime
// is the first version of its path, and a deletion without one is of a path that a peer had.
type lifetime struct {
	first, last merkle.Stamp
	deleted     bool
}

// lifetimes is indexed by the hash of a path.
type lifetimes struct {
	byPath map[uint64]lifetime

	state   string // the state directory
	changed bool   // since it was written
	inFile  bool   // the file has any
}

// of returns the lifetime of a path whose entry is e.
func (l *lifetimes) of(path string, e *merkle.Entry) (lifetime, bool) {
	life, ok := l.byPath[hashOf(path)]
	return life, ok && life.last == e.Version.Stamp
}

func (l *lifetimes) set(path uint64, life lifetime) {
	if l.byPath == nil {
		l.byPath = make(map[uint64]lifetime)
	}
	l.byPath[path], l.changed = life, true
}

func (l *lifetimes) drop(path uint64) {
	if _, ok := l.byPath[path]; !ok {
		return
	}
	delete(l.byPath, path)
	if l.changed = true; len(l.byPath) == 0 {
		l.byPath, l.changed = nil, l.inFile // a map never shrinks
	}
}

const lifetimeSize = 3*8 + 1

// load reads the file, unless it is missing or damaged.
func (l *lifetimes) load(state string) {
	l.state = state
	b, ok := statefile.Lifetimes.Checked(state)
	if !ok || len(b)%lifetimeSize != 0 {
		return
	}
	for ; len(b) > 0; b = b[lifetimeSize:] {
		first, last := binary.BigEndian.Uint64(b[8:]), binary.BigEndian.Uint64(b[16:])
		l.set(binary.BigEndian.Uint64(b), lifetime{merkle.Stamp(first), merkle.Stamp(last), b[24] != 0})
	}
	l.changed, l.inFile = false, len(l.byPath) > 0
}

func (l *lifetimes) save() {
	if !l.changed || l.state == "" {
		return
	}
	b := make([]byte, 0, len(l.byPath)*lifetimeSize)
	for path, life := range l.byPath {
		for _, n := range [...]uint64{path, uint64(life.first), uint64(life.last)} {
			b = binary.BigEndian.AppendUint64(b, n)
		}
		if b = append(b, 0); life.deleted {
			b[len(b)-1] = 1
		}
	}
	l.changed, l.inFile = statefile.Lifetimes.Write(l.state, b) != nil, len(l.byPath) > 0
}

// firstStamp returns the stamp with which this node has made a path appear, or 0 if that came from a peer or is long
// ago. e is the path's entry. ok is false if the path does not exist, and a peer knows that.
func (u *undelivered) firstStamp(path string, e *merkle.Entry) (first merkle.Stamp, ok bool) {
	if e == nil || e.Version.Author != u.self {
		return 0, e.Live()
	}
	if life, ok := u.lifetimes.of(path, e); ok {
		return life.first, true
	}
	if e.Live() {
		return e.Version.Stamp, true
	}
	return 0, e.Version.Stamp > u.known
}

// IsKnownElsewhere reports whether another tree is known to have a path, so that its deletion would be news.
func (u *undelivered) IsKnownElsewhere(path string) bool {
	first, ok := u.firstStamp(path, u.tree.Get(path))
	return ok && first <= u.Known()
}

// noteLifetime is called when e replaces old, which is not nil, as the entry of a path. e may be nil.
func (u *undelivered) noteLifetime(path string, old, e *merkle.Entry) {
	first, existed := u.firstStamp(path, old)
	isNew := e != nil && e.Version.Author == u.self && e.Version.Stamp > u.known
	if isNew && existed && (e.Live() || first > u.Known()) {
		u.lifetimes.set(hashOf(path), lifetime{first, e.Version.Stamp, !e.Live()})
	} else {
		u.lifetimes.drop(hashOf(path))
	}
}

// dropKnownLifetimes drops those that say nothing any more. A deletion counts from then on if a peer has got the path.
func (u *undelivered) dropKnownLifetimes() {
	for path, life := range u.lifetimes.byPath {
		switch {
		case life.last <= u.known:
			u.lifetimes.drop(path)
		case life.deleted && life.first <= u.known:
			u.lifetimes.drop(path)
			u.deleted.add(life.last, 1)
			u.incomplete = true
		}
	}
}

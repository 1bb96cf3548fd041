package closetoopen

import (
	"resonate/merkle"
	"resonate/syncproto"
)

// This file prevents a silent overwrite. A program may read the old version of a file because no peer could supply the
// new one. If the new one arrives before the program saves, the save would replace a version that the user has never
// seen. So such reads are remembered until the file is read again or saved, and the replica asks Unseen before it
// publishes.

// A miss is a version that this node has heard of, and could not fetch at that time.
type miss struct {
	*Version
	arrived bool // the version has arrived since
	read    bool // a program has read the old version instead
}

// misses has, by path, the versions that could not be fetched. The mutex of the table guards it.
type misses map[string]miss

// maxMisses limits how many versions are remembered that could not be fetched.
const maxMisses = 8192

// GivenUp records that the expected version of path cannot be fetched, because the session with its peer has ended. It
// marks the path for the next Update.
func (t *Table) GivenUp(path string) {
	t.noteMissed(path, t.At(path))
	t.Touch(path)
}

// noteMissed records that the version v of path cannot be fetched. If v is nil, it only checks whether a version that
// was recorded earlier has arrived.
func (t *Table) noteMissed(path string, v *Version) {
	if v == nil && t.Idle() {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	m, has := t.misses[path]
	if v != nil && v.Kind == merkle.File && !m.read && (has || len(t.misses) < maxMisses) {
		m, has = miss{Version: v}, true
	}
	if !has {
		return
	}
	if m.arrived = t.has(m.Version); m.arrived && !m.read {
		delete(t.misses, path)
	} else {
		t.misses[path] = m
	}
	t.any.Store(len(t.dirs)+len(t.misses) > 0)
}

// Reads records that a program opens a file for reading. Any goroutine may call it.
func (t *Table) Reads(path string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch m, has := t.misses[path]; {
	case m.arrived:
		delete(t.misses, path)
	case has:
		m.read = true
		t.misses[path] = m
	}
}

// ReadsOlder records that a program gets an earlier version of a file than the synced one.
func (t *Table) ReadsOlder(path string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.misses[path] = miss{Version: new(syncproto.NoticeOf(path, t.Tree.Get(path))), arrived: true, read: true}
	t.any.Store(true)
}

// Unseen reports whether a program has read an older version of path than the synced one, and none has read it since.
func (t *Table) Unseen(path string) bool {
	if t.Idle() {
		return false
	}
	t.mu.RLock()
	defer t.mu.RUnlock()
	m := t.misses[path]
	return m.read && m.In(t.Tree.Get(path))
}

// Saved records that a change of a path is published.
func (t *Table) Saved(path string) {
	if t.Idle() {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.misses, path)
	t.any.Store(len(t.dirs)+len(t.misses) > 0)
}

// Package fence records which paths programs change while they hold a lock in the mount.
//
// The changes under one lock form a section. They belong together, like a database and its journal. If the lock is lost
// before a peer has them, another node may have continued without them, and sending them late would mix two histories.
//
// A section starts as Held, and ends with the release of its lock. If the lock is lost instead, it becomes Lost, and
// its changes are withheld. If another node turns out to have changed one of its paths, it becomes Overtaken, and its
// changes become conflict copies. Package mountlock makes those decisions. Each path is logged before it is changed
// (log.go), so after a crash all sections are found again, as Lost or Overtaken.
package fence

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"resonate/merkle"
)

// A State says what has become of the lock under which a program has changed some paths.
type State uint8

// The states, in the order in which a section goes through them. Only Revive leads back.
const (
	None      State = iota // of a path: it is in no section
	Held                   // the lock is held
	Lost                   // it was lost, or the daemon was restarted
	Overtaken              // it was lost, and another node has changed one of the paths since
)

// A PathLock is the mount's lock on a file. Valid reports whether it is still in force.
type PathLock interface{ Valid() bool }

// A Section is the changes under the lock of one file. Its fields are guarded by the mutex of the table.
type Section struct {
	Lock string

	token merkle.Token // of the latest grant of the lock
	state State
	holds map[PathLock]bool
	paths map[string]time.Time // when each was last changed; Lock is among them
}

// A Table has the sections of a node: for each file that a program has locked, the paths changed under that lock. It is
// safe for concurrent use.
type Table struct {
	any atomic.Bool

	mu       sync.Mutex
	sections map[string]*Section // by Lock
	byPath   map[string][]*Section
	log      log
}

// Open returns the table that is stored in a file. The locks of the last run have ended, so each section is Lost or
// Overtaken.
func Open(name string) (*Table, error) {
	t := &Table{sections: make(map[string]*Section), byPath: make(map[string][]*Section), log: log{name: name}}
	lines, err := t.log.read()
	for _, l := range lines {
		s := t.section(l.lock)
		s.state = max(s.state, Lost)
		switch l.kind {
		case pathLine:
			t.list(s, l.path, time.Time{})
		case tokenLine:
			s.token = l.token
		case overtakenLine:
			s.state = Overtaken
		}
	}
	return t, err
}

// Close rewrites the log without the locks that have been released, and closes it.
func (t *Table) Close() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	defer t.log.close()
	return t.log.compact(t.lines())
}

func (t *Table) section(lock string) *Section {
	s := t.sections[lock]
	if s == nil {
		s = &Section{Lock: lock, state: Held, holds: make(map[PathLock]bool), paths: make(map[string]time.Time)}
		t.sections[lock] = s
		t.list(s, lock, time.Time{})
		t.any.Store(true)
	}
	return s
}

func (t *Table) list(s *Section, path string, now time.Time) {
	if _, has := s.paths[path]; !has {
		t.byPath[path] = append(t.byPath[path], s)
	}
	s.paths[path] = now
}

func (t *Table) unlist(s *Section, path string) {
	delete(s.paths, path)
	if t.byPath[path] = slices.DeleteFunc(t.byPath[path], func(o *Section) bool { return o == s }); len(t.byPath[path]) == 0 {
		delete(t.byPath, path)
	}
}

func (t *Table) remove(s *Section) {
	for path := range s.paths {
		t.unlist(s, path)
	}
	if t.sections[s.Lock] == s {
		delete(t.sections, s.Lock)
	}
	t.any.Store(len(t.sections) > 0)
}

// check returns the state of s. It first marks a held section as Lost if one of its holds is no longer valid.
func (s *Section) check() State {
	for h := range s.holds {
		if s.state == Held && !h.Valid() {
			s.state = Lost
		}
	}
	return s.state
}

// Add records that paths are about to be changed under h, a hold on the file named lock. When it returns, the record
// survives a kill of the daemon. It returns a nil section if the lock is lost.
func (t *Table) Add(h PathLock, lock string, token merkle.Token, paths []string, now time.Time) (*Section, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.section(lock)
	if s.holds[h] = true; s.check() != Held {
		return nil, nil
	}
	s.token = token
	lines := []logRecord{{kind: tokenLine, lock: lock, token: token}}
	for _, path := range paths {
		t.list(s, path, now)
		lines = append(lines, logRecord{kind: pathLine, lock: lock, path: path})
	}
	return s, t.log.append(lines, now)
}

// Withhold records that the file named lock is about to be changed although its lock has expired. It marks the section
// as Lost, so that the change is not sent.
func (t *Table) Withhold(lock string, token merkle.Token, now time.Time) (*Section, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.section(lock)
	s.state, s.token = max(s.state, Lost), token
	return s, t.log.append([]logRecord{{kind: tokenLine, lock: lock, token: token}}, now)
}

// Revive marks s as held again after h has reacquired its expired lock. No other node may have held the lock in
// between.
func (t *Table) Revive(s *Section, h PathLock) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(s.holds, func(other PathLock, _ bool) bool { return !other.Valid() })
	s.state, s.holds[h] = Held, true
}

// Sync makes all that was added survive a loss of power.
func (t *Table) Sync() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.log.sync()
}

// StateOf returns the worst state of the locks under which path was changed, or None if there is no such lock.
func (t *Table) StateOf(path string) (state State) {
	if !t.any.Load() {
		return None
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, s := range t.byPath[path] {
		state = max(state, s.check())
	}
	return state
}

// A Snapshot is a copy of a Section's fields at one moment, which can be read without the table's mutex.
type Snapshot struct {
	*Section
	State State
	Token merkle.Token
	Paths []string
	Holds int
}

func (s *Section) snapshot() Snapshot {
	return Snapshot{s, s.check(), s.token, slices.Sorted(maps.Keys(s.paths)), len(s.holds)}
}

// Of returns the section of the lock of a file. Its state is None if there is none.
func (t *Table) Of(lock string) Snapshot {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := t.sections[lock]; s != nil {
		return s.snapshot()
	}
	return Snapshot{}
}

// State returns the state of a section.
func (t *Table) State(s *Section) State {
	t.mu.Lock()
	defer t.mu.Unlock()
	return s.check()
}

// Unresolved returns the sections whose locks were lost, so that their changes are kept from the peers.
func (t *Table) Unresolved() (list []Snapshot) {
	if !t.any.Load() {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, s := range t.sections {
		if s.check() != Held {
			list = append(list, s.snapshot())
		}
	}
	return list
}

// Release records that the lock h of s has ended. With its last lock, s is removed, unless a lock was lost.
func (t *Table) Release(s *Section, h PathLock) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s.check()
	if delete(s.holds, h); len(s.holds) == 0 && s.state == Held {
		t.remove(s)
	}
}

// Overtake durably marks s as Overtaken: another node has continued without its changes.
func (t *Table) Overtake(s *Section, now time.Time) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.log.append([]logRecord{{kind: overtakenLine, lock: s.Lock}}, now); err != nil {
		return err
	}
	if err := t.log.sync(); err != nil {
		return err
	}
	s.state = Overtaken
	return nil
}

// Resolve takes paths out of s, whose lock was lost, so that they can be synced again. With its last path, s is
// removed.
func (t *Table) Resolve(s *Section, paths ...string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, path := range paths {
		t.unlist(s, path)
	}
	if len(s.paths) > 0 {
		return nil
	}
	t.remove(s)
	return t.log.compact(t.lines())
}

// keepTime is how long a path stays listed under a held lock after its last change, and how long the lines of a
// released lock stay in the log. A program that locks again and again then causes no writes to the log.
const keepTime = 2 * time.Second

// Tidy removes paths from held sections if their last change is older than keepTime and delivered returns true, and
// shrinks the file. more reports that it should be called again later.
func (t *Table) Tidy(now time.Time, delivered func(path string) bool) (more bool, err error) {
	t.mu.Lock()
	var old []string
	due := t.log.isDue(now)
	for _, s := range t.sections {
		for path, changed := range s.paths {
			if due && path != s.Lock && now.Sub(changed) > keepTime {
				old = append(old, path)
			}
		}
	}
	more = len(t.log.has) > 0
	t.mu.Unlock()
	if !due {
		return more, nil
	}
	old = slices.DeleteFunc(old, func(path string) bool { return !delivered(path) })
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, path := range old {
		for _, s := range slices.Clone(t.byPath[path]) {
			if s.check() == Held && path != s.Lock && now.Sub(s.paths[path]) > keepTime {
				t.unlist(s, path)
			}
		}
	}
	return more, t.log.tidy(t.lines(), now)
}

// lines returns the lines that the file must have.
func (t *Table) lines() (lines []logRecord) {
	for _, s := range t.sections {
		lines = append(lines, logRecord{kind: tokenLine, lock: s.Lock, token: s.token})
		for path := range s.paths {
			lines = append(lines, logRecord{kind: pathLine, lock: s.Lock, path: path})
		}
		if s.state == Overtaken {
			lines = append(lines, logRecord{kind: overtakenLine, lock: s.Lock})
		}
	}
	return lines
}

// Package unitorder lets the changes of a repository or database enter the tree in the order of appfiles.Rank: data
// first, then what points to it, then deletions. An Outbox does that for local changes, and an Inbox for peers'
// versions. So each tree has a usable state of the unit, whenever a peer or a store takes it.
//
// Announcements come in any order. So a version first needs a proof: its peer's answer to a barrier, which follows the
// announcements of all that the peer had. It then waits for the lower ranks that came before the answer. Later ones do
// not delay it, so a busy unit makes progress. If one of those is dropped, the proof is void.
//
// An old journal would also damage a new database. So a database waits until its journals can follow at once.
//
// Everything here belongs to the replica's loop.
package unitorder

import (
	"container/list"
	"slices"

	"resonate/pkg/appfiles"
)

// A Version is a peer's version of a path, as the replica has queued it.
type Version interface {
	// Path returns its path.
	Path() string
	// Resume has its next step decided again.
	Resume()
	// AwaitsContent reports whether its content is still to come, and no local change is in its way.
	AwaitsContent() bool
	// IsStuck reports whether it has long waited for a program, here or on a peer.
	IsStuck() bool
	// Obstacle returns the item that it waits for, for another reason than the order of its unit; or nil.
	Obstacle() *Item
}

// A Question asks peers to answer when they have announced all that they have of a unit.
type Question interface {
	// Add includes a peer that has announced v. It returns false if none responds.
	Add(v Version) bool
	// Poll sends what is due. It reports whether the question has ended, and whether all peers have answered.
	Poll() (ended, answered bool)
}

// maxQuestions limits the open questions. A peer drops the barriers that exceed session.MaxUnanswered.
const maxQuestions = 32

// An Inbox orders the incoming versions of all units.
type Inbox struct {
	ask       func(appfiles.Unit) Question
	units     map[appfiles.Unit]*arrivals
	questions int
}

// NewInbox returns an empty Inbox.
func NewInbox(ask func(appfiles.Unit) Question) *Inbox {
	return &Inbox{ask: ask, units: make(map[appfiles.Unit]*arrivals)}
}

// A sequence counts the events of one unit. Zero is before all of them.
type sequence uint64

// arrivals are the incoming versions of one unit.
type arrivals struct {
	appfiles.Unit
	now      sequence
	byPath   map[string][]*Item
	byRank   [appfiles.DeleteData + 1]list.List // of *Item, the oldest first
	unproven map[*Item]bool
	proven   [appfiles.DeleteData + 1]map[*Item]bool
	parked   map[waitGroup]map[*Item]bool // the proven items that wait

	question Question                         // nil: none is open
	asking   [appfiles.DeleteData + 1][]*Item // that it is to prove
}

// A waitGroup is shared by items that wait for the same others.
type waitGroup struct {
	rank  appfiles.Rank
	proof sequence // when the answer came
}

// An Item is the place of a version in an Inbox. A nil Item is that of a version which needs no order.
type Item struct {
	waitGroup
	version     Version
	of          *arrivals
	element     *list.Element // nil: it was removed
	came        sequence      // or the version that it has replaced
	ready       bool          // it has once lacked nothing but its turn
	invalidated bool          // something that it may need was dropped
	exempt      bool          // a lower rank waits for it
}

// Has reports whether versions of u are on their way in.
func (b *Inbox) Has(u appfiles.Unit) bool { return b.units[u] != nil }

// Add adds a version. It returns nil for appfiles.Unordered.
func (b *Inbox) Add(u appfiles.Unit, rank appfiles.Rank, v Version) *Item {
	if rank == appfiles.Unordered {
		return nil
	}
	a := b.units[u]
	if a == nil {
		a = &arrivals{
			Unit: u, byPath: make(map[string][]*Item), unproven: make(map[*Item]bool), parked: make(map[waitGroup]map[*Item]bool),
		}
		b.units[u] = a
	}
	a.now++
	it := &Item{rank: rank, version: v, of: a, came: a.now}
	it.element = a.byRank[rank].PushBack(it)
	a.byPath[v.Path()] = append(a.byPath[v.Path()], it)
	if rank.Follows() || u.Kind == appfiles.SQLite {
		a.unproven[it] = true
	}
	return it
}

// Remove removes an item. applied says that the tree has its version, or a later one.
func (it *Item) Remove(applied bool) {
	if it == nil || it.element == nil {
		return
	}
	a, path := it.of, it.version.Path()
	if !applied {
		it.bequeath()
	}
	a.byRank[it.rank].Remove(it.element)
	it.element = nil
	a.byPath[path] = slices.DeleteFunc(a.byPath[path], func(other *Item) bool { return other == it })
	if len(a.byPath[path]) == 0 {
		delete(a.byPath, path)
	}
	delete(a.unproven, it)
	delete(a.proven[it.rank], it)
	delete(a.parked[it.waitGroup], it)
	a.resumeDue()
}

// bequeath makes those that wait for a dropped item wait for its successor, or else for a new proof.
func (it *Item) bequeath() {
	a, later := it.of, it.successor()
	switch {
	case a.Kind == appfiles.SQLite && later != nil && later.proof == it.proof:
	case a.Kind == appfiles.SQLite && it.Proven():
		a.invalidate(appfiles.Unordered)
	case a.Kind == appfiles.SQLite: // the proven versions do not need it
		clear(a.asking[:])
	case later != nil && later.rank == it.rank:
		later.came = it.came
		a.byRank[it.rank].MoveAfter(later.element, it.element)
	default:
		a.invalidate(it.rank)
	}
}

// successor returns the next item at the same path, or nil.
func (it *Item) successor() *Item {
	items := it.of.byPath[it.version.Path()]
	if next := slices.Index(items, it) + 1; next < len(items) {
		return items[next]
	}
	return nil
}

// Unproven reports whether the version waits for its peer's answer.
func (it *Item) Unproven() bool { return it != nil && it.of.unproven[it] }

// Proven reports whether the version has that answer. It can then be applied even if its peer has gone.
func (it *Item) Proven() bool { return it != nil && it.proof != 0 }

// Invalidated reports whether the version has once lost its proof.
func (it *Item) Invalidated() bool { return it.invalidated }

// Needed reports whether the version is data, and versions of a higher rank are on their way in.
func (it *Item) Needed() bool {
	for rank := appfiles.WritePointer; rank <= appfiles.DeleteData; rank++ {
		if it.of.byRank[rank].Len() > 0 {
			return it.rank == appfiles.WriteData
		}
	}
	return false
}

// Waits reports whether it is not the version's turn yet.
func (it *Item) Waits() bool { return it.Unproven() || it.Awaited() != nil }

// Awaited returns a version that has to come first, or nil.
func (it *Item) Awaited() Version {
	if !it.Proven() || it.exempt {
		return nil
	}
	if first := it.of.before(it.waitGroup); first != nil {
		return first.version
	}
	return nil
}

// before returns an item that a turn waits for, or nil.
func (a *arrivals) before(t waitGroup) *Item {
	for rank := appfiles.WriteData; rank < t.rank; rank++ {
		if oldest := a.byRank[rank].Front(); oldest != nil && oldest.Value.(*Item).came < t.proof {
			return oldest.Value.(*Item)
		}
	}
	if t.rank == appfiles.WriteData { // of a database
		for journal := range a.proven[appfiles.WritePointer] {
			if !journal.ready && journal.version.AwaitsContent() {
				return journal
			}
		}
	}
	return nil
}

// Stays reports whether the version should be applied although a later one has come. That one would wait again, and in
// a busy unit so would each after it.
func (it *Item) Stays() bool {
	switch {
	case it == nil:
		return false
	case it.of.Kind == appfiles.SQLite: // the versions with one proof belong together
		next := it.successor()
		return it.Proven() && (next == nil || !next.Proven())
	}
	return it.rank == appfiles.WritePointer && it.ready && !it.invalidated
}

// Park notes that the version lacks nothing but its turn. It is resumed when that has come.
func (it *Item) Park() {
	it.ready = true
	if !it.Proven() {
		return
	}
	if it.of.parked[it.waitGroup] == nil {
		it.of.parked[it.waitGroup] = make(map[*Item]bool)
	}
	it.of.parked[it.waitGroup][it] = true
}

// resumeDue resumes the versions whose turn has come.
func (a *arrivals) resumeDue() {
	for t, items := range a.parked {
		if len(items) > 0 && a.before(t) != nil {
			continue
		}
		delete(a.parked, t)
		for it := range items {
			it.version.Resume()
		}
	}
}

// breakCycles lets a version go ahead if it is in the way of one that it waits for. For example, the branch a/b has to
// be deleted before the branch a can be written.
func (a *arrivals) breakCycles() {
	for t := range a.parked {
		first := a.before(t)
		if first == nil {
			continue
		}
		if it := first.version.Obstacle(); it != nil && it.rank >= t.rank && a.parked[it.waitGroup][it] {
			it.exempt = true
			delete(a.parked[it.waitGroup], it)
			it.version.Resume()
		}
	}
}

// awaitsNextSet reports whether versions of a database came after its proof, while a proven one is stuck or waits for
// them. They would get no proof before that one is applied, so all need a new one.
func (a *arrivals) awaitsNextSet() bool {
	if a.Kind != appfiles.SQLite || len(a.unproven) == 0 {
		return false
	}
	for _, items := range a.proven {
		for it := range items {
			if it.version.IsStuck() || a.unproven[it.version.Obstacle()] {
				return true
			}
		}
	}
	return false
}

// Advance asks for proofs, and resumes the versions that can go on. Call it in each turn, when no version is runnable.
func (b *Inbox) Advance() {
	for u, a := range b.units {
		b.poll(a)
		a.breakCycles()
		if a.awaitsNextSet() {
			a.invalidate(appfiles.Unordered)
		}
		a.resumeDue()
		if len(a.byPath) == 0 && a.question == nil {
			delete(b.units, u)
		}
	}
	for _, a := range b.units {
		if b.questions < maxQuestions && a.needsQuestion() {
			b.begin(a)
		}
	}
}

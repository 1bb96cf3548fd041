// Package unitorder keeps git repositories and databases usable while their files are synced one by one. A ref that
// arrives before its objects, or a database without its journal, is corrupt if the sender goes away.
//
// So the changes of such a unit enter the tree in the order of appfiles.Rank: data first, then what points to it, then
// deletions. An Outbox orders the local changes, and an Inbox the peers' versions. Each tree then has a usable state of
// the unit, whenever a peer or a store copies it.
//
// Announcements come in any order. So an incoming version that may depend on others passes through these states:
//
//  1. Unproven. Versions that it needs may not be announced yet. The Inbox sends its peer a barrier (proof.go).
//  2. Proven. The peer has answered, so all that the peer had is announced. The version waits for the lower ranks that
//     came before the answer. Later ones do not delay it, so a busy unit makes progress.
//  3. If a version that it waits for is dropped, it is unproven again. Otherwise it is resumed, applied and removed.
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
	// Resume makes the replica decide the version's next step again.
	Resume()
	// AwaitsContent reports whether its content is still to come, and no local change is in its way.
	AwaitsContent() bool
	// IsStuck reports whether it has long waited for a program, here or on a peer.
	IsStuck() bool
	// Obstacle returns an item that the version waits for because of something other than the order of its unit, or
	// nil.
	Obstacle() *Item
}

// A Question asks peers to answer when they have announced all that they have of a unit.
type Question interface {
	// Add includes in the question a peer that has announced v. It returns false if no such peer is responsive.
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

// A sequence is a logical time within one unit. It advances with each arrival and each answer, and zero is before all
// of them.
type sequence uint64

// arrivals are the incoming versions of one unit.
type arrivals struct {
	appfiles.Unit
	now      sequence
	byPath   map[string][]*Item
	byRank   [appfiles.DeleteData + 1]list.List // of *Item, the oldest first
	unproven map[*Item]bool
	proven   [appfiles.DeleteData + 1]map[*Item]bool
	// parked has the items whose peers have announced all of the unit, and that wait only for other versions to be
	// applied first.
	parked map[waitGroup]map[*Item]bool

	question Question // nil: none is open
	// asking has, by rank, the items for which the open question asks whether their peers have announced all of the
	// unit.
	asking [appfiles.DeleteData + 1][]*Item
}

// A waitGroup identifies the incoming versions of a unit that wait for the same earlier versions: they have the same
// rank, and the same answer of their peers covers them.
type waitGroup struct {
	rank appfiles.Rank
	// proof is when the peer confirmed that it has announced all of the unit, or zero if it has not.
	proof sequence
}

// An Item is the entry of one version in an Inbox. A nil Item stands for a version that needs no ordering.
type Item struct {
	waitGroup
	version     Version
	of          *arrivals
	element     *list.Element // nil: it was removed
	came        sequence      // when it arrived, or when the version that it has replaced did
	ready       bool          // Park was called: the version has needed nothing but its turn
	invalidated bool          // something that it may need was dropped
	exempt      bool          // it may go first, because a lower rank waits for it: see breakCycles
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
		it.handOver()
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

// handOver is called when the item is dropped without being applied. The items that wait for it then wait for the next
// version of its path. If there is no suitable one, their peers must confirm again that they have announced all of the
// unit.
func (it *Item) handOver() {
	a, later := it.of, it.successor()
	switch {
	case a.Kind == appfiles.SQLite && later != nil && later.proof == it.proof:
	case a.Kind == appfiles.SQLite && it.Proven():
		a.invalidate(appfiles.Unordered)
	case a.Kind == appfiles.SQLite: // the set of versions that is confirmed as complete does not include it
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

// Unproven reports whether the version waits for its peer to confirm that it has announced all that it has of the
// repository or database.
func (it *Item) Unproven() bool { return it != nil && it.of.unproven[it] }

// Proven reports whether all versions of the repository or database that this version may need are known to be
// announced. It can then be applied even if its peer has gone.
func (it *Item) Proven() bool { return it != nil && it.proof != 0 }

// Invalidated reports whether the version has ever had to wait for a new confirmation that its unit is completely
// announced, as when a version that it may need was dropped.
func (it *Item) Invalidated() bool { return it.invalidated }

// Needed reports whether the version writes data, such as a git object, while versions that must follow the data, such
// as refs, are on their way in.
func (it *Item) Needed() bool {
	for rank := appfiles.WritePointer; rank <= appfiles.DeleteData; rank++ {
		if it.of.byRank[rank].Len() > 0 {
			return it.rank == appfiles.WriteData
		}
	}
	return false
}

// Waits reports whether the version must not be applied yet, because other versions of its repository or database have
// to come first, or may still be announced.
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

// before returns a version that has to be applied before the items with the rank and the confirmation time in t, or
// nil.
func (a *arrivals) before(t waitGroup) *Item {
	for rank := appfiles.WriteData; rank < t.rank; rank++ {
		if oldest := a.byRank[rank].Front(); oldest != nil && oldest.Value.(*Item).came < t.proof {
			return oldest.Value.(*Item)
		}
	}
	if t.rank == appfiles.WriteData { // a database waits for the contents of its journals
		for journal := range a.proven[appfiles.WritePointer] {
			if !journal.ready && journal.version.AwaitsContent() {
				return journal
			}
		}
	}
	return nil
}

// Stays reports whether the version should be applied although a later one of its path has arrived. The later one would
// have to wait again, so in a busy unit none would ever be applied.
func (it *Item) Stays() bool {
	switch {
	case it == nil:
		return false
	case it.of.Kind == appfiles.SQLite: // the versions that one answer has confirmed belong together
		next := it.successor()
		return it.Proven() && (next == nil || !next.Proven())
	}
	return it.rank == appfiles.WritePointer && it.ready && !it.invalidated
}

// Park records that the version waits only for its turn in the unit's order. It is resumed when that turn has come.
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

// breakCycles resolves deadlocks: it lets a version go first if it blocks one that it waits for. For example, the
// branch a/b has to be deleted before the branch a can be written.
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

// awaitsNextSet reports whether a newer set of a database's versions has arrived, while a version of the set that its
// peer has confirmed as complete is stuck or waits for the newer set. Only one set is confirmed at a time, so that
// would be a deadlock, and all versions need a new confirmation together.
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

// Advance asks peers to confirm that they have announced all of the repositories and databases with incoming versions,
// and resumes the versions that can go on. Call it in each turn, when no version is runnable.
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

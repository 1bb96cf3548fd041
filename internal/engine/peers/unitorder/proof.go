package unitorder

import (
	"maps"
	"slices"

	"resonate/pkg/appfiles"
)

// This file asks peers to confirm that they have announced all that they have of a repository or database, with one
// open question for each. An incoming version with that confirmation is proven. The file also revokes the confirmation
// when a version that it covers is dropped. inbox.go describes the whole.

// needsQuestion reports whether peers should now be asked to confirm that they have announced all of the unit. A
// database takes one set of versions at a time.
func (a *arrivals) needsQuestion() bool {
	anyProven := slices.ContainsFunc(a.proven[:], func(items map[*Item]bool) bool { return len(items) > 0 })
	return a.question == nil && len(a.unproven) > 0 && (a.Kind != appfiles.SQLite || !anyProven)
}

// begin asks the peers that have sent versions of the unit a to confirm that they have announced all of it, for the
// versions that lack that confirmation.
func (b *Inbox) begin(a *arrivals) {
	q := b.ask(a.Unit)
	for it := range a.unproven {
		if q.Add(it.version) {
			a.asking[it.rank] = append(a.asking[it.rank], it)
			a.question = q
		}
	}
	if a.question != nil {
		b.questions++
		b.poll(a)
	}
}

// poll checks whether the peers have confirmed that they have announced all of the unit a. If so, it resumes the
// versions that waited for that.
func (b *Inbox) poll(a *arrivals) {
	if a.question == nil {
		return
	}
	ended, answered := a.question.Poll()
	if !ended {
		return
	}
	items := slices.Concat(a.asking[:]...)
	clear(a.asking[:])
	a.question = nil
	b.questions--
	if !answered || len(items) == 0 {
		return
	}
	if a.Kind == appfiles.SQLite { // only the latest versions fit each other
		items = slices.Collect(maps.Keys(a.unproven))
	}
	a.now++
	for _, it := range items {
		if a.unproven[it] {
			a.prove(it)
		}
	}
}

// Prove records that the items are a complete set of versions of one database, so that they need no confirmation from
// their peer. Some may be nil.
func Prove(items []*Item) {
	items = slices.DeleteFunc(items, func(it *Item) bool { return !it.Unproven() })
	if len(items) > 0 {
		items[0].of.now++
	}
	for _, it := range items {
		it.of.prove(it)
	}
}

func (a *arrivals) prove(it *Item) {
	if a.proven[it.rank] == nil {
		a.proven[it.rank] = make(map[*Item]bool)
	}
	delete(a.unproven, it)
	it.proof, a.proven[it.rank][it] = a.now, true
	it.version.Resume()
}

// invalidate makes all items with a rank greater than above wait for a new confirmation that their peers have announced
// all of the unit. The answer to a question that is already open does not count for those ranks.
func (a *arrivals) invalidate(above appfiles.Rank) {
	for rank := above + 1; rank <= appfiles.DeleteData; rank++ {
		for it := range a.proven[rank] {
			delete(a.parked, it.waitGroup)
			it.proof, it.invalidated, a.unproven[it] = 0, true, true
			it.version.Resume()
		}
		a.proven[rank], a.asking[rank] = nil, nil
	}
}

// Invalidate makes the incoming refs and deletions of the repository that contains path wait for a new confirmation
// that all of it is announced, because data that they may need is going to be added late.
func (b *Inbox) Invalidate(path string) {
	u, _ := appfiles.InRepository(path)
	if a := b.units[u]; a != nil {
		a.invalidate(appfiles.WriteData)
	}
}

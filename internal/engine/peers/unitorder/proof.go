package unitorder

import (
	"maps"
	"slices"

	"resonate/pkg/appfiles"
)

// This file gets the proofs for incoming versions, with one open question for each unit, and revokes them. inbox.go
// describes the whole.

// needsQuestion reports whether peers should be asked now. A database takes one set of versions at a time.
func (a *arrivals) needsQuestion() bool {
	anyProven := slices.ContainsFunc(a.proven[:], func(items map[*Item]bool) bool { return len(items) > 0 })
	return a.question == nil && len(a.unproven) > 0 && (a.Kind != appfiles.SQLite || !anyProven)
}

// begin asks the peers of the unproven items.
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

// poll proves the items of a question that was answered.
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

// Prove gives a proof to the items of one database whose versions are known to belong together. Some may be nil.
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

// invalidate revokes the proofs of all items with a rank greater than above, and excludes those ranks from the open
// question.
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

// Invalidate voids the proofs of the repository that contains path: data that they cover is going to be added late.
func (b *Inbox) Invalidate(path string) {
	u, _ := appfiles.InRepository(path)
	if a := b.units[u]; a != nil {
		a.invalidate(appfiles.WriteData)
	}
}

package unitorder

import (
	"iter"
	"maps"
	"testing"
	"time"

	"resonate/merkle"
	"resonate/pkg/appfiles"
)

var repository, database = appfiles.Named(".git/HEAD"), appfiles.Named("db")

type version struct {
	*Item
	path     string
	resumed  bool
	stuck    bool
	obstacle *Item
}

func (v *version) Path() string        { return v.path }
func (v *version) Resume()             { v.resumed = true }
func (v *version) AwaitsContent() bool { return true }
func (v *version) IsStuck() bool       { return v.stuck }
func (v *version) Obstacle() *Item     { return v.obstacle }

// A receiver is an Inbox with a peer that answers when it is asked to.
type receiver struct {
	*Inbox
	unit    appfiles.Unit
	answers bool
}

type question struct{ r *receiver }

func (question) Add(Version) bool { return true }

func (q question) Poll() (ended, answered bool) {
	answered, q.r.answers = q.r.answers, false
	return answered, answered
}

func newReceiver(u appfiles.Unit) *receiver {
	r := &receiver{unit: u}
	r.Inbox = NewInbox(func(appfiles.Unit) Question { return question{r} })
	return r
}

func (r *receiver) add(path string, rank appfiles.Rank) *version {
	v := &version{path: path}
	v.Item = r.Add(r.unit, rank, v)
	return v
}

func (r *receiver) answer() {
	r.Advance()
	r.answers = true
	r.Advance()
}

func wantWaits(t *testing.T, want bool, versions ...*version) {
	t.Helper()
	for _, v := range versions {
		if got := v.Waits(); got != want {
			t.Fatalf("%s waits: got %v, want %v", v.path, got, want)
		}
	}
}

func TestRanksGoInOrderWhateverComesFirst(t *testing.T) {
	r := newReceiver(repository)
	all := []*version{
		3: r.add("object", appfiles.DeleteData), 2: r.add("ref", appfiles.DeletePointer),
		1: r.add("packed", appfiles.WritePointer), 0: r.add("pack", appfiles.WriteData),
	}
	r.answer()
	later := r.add("later pack", appfiles.WriteData)
	for i, v := range all {
		wantWaits(t, false, v)
		wantWaits(t, true, all[i+1:]...)
		v.Remove(true)
	}
	later.Remove(true)
	r.Advance()
	if r.Has(repository) {
		t.Error("the empty unit is kept")
	}
}

func TestAnswerProvesNoLaterPointer(t *testing.T) {
	r := newReceiver(repository)
	first := r.add("a", appfiles.WritePointer)
	r.Advance()
	second := r.add("b", appfiles.WritePointer)
	r.answer()
	wantWaits(t, false, first)
	wantWaits(t, true, second)
}

func TestDroppedDataVoidsProofsAndOpenQuestions(t *testing.T) {
	r := newReceiver(repository)
	pack, proven := r.add("pack", appfiles.WriteData), r.add("a", appfiles.WritePointer)
	r.answer()
	asking := r.add("b", appfiles.WritePointer)
	r.Advance()
	pack.Remove(false)
	r.answer()
	wantWaits(t, true, proven, asking)
	r.answer()
	wantWaits(t, false, proven, asking)
}

func TestSuccessorIsAwaitedInPlaceOfAVersion(t *testing.T) {
	r := newReceiver(repository)
	first, ref := r.add("pack", appfiles.WriteData), r.add("ref", appfiles.WritePointer)
	r.answer()
	second := r.add("pack", appfiles.WriteData)
	first.Remove(false)
	wantWaits(t, true, ref)
	ref.Park()
	ref.resumed = false
	second.Remove(true)
	if !ref.resumed {
		t.Error("the ref is not resumed")
	}
}

func TestCycleIsBroken(t *testing.T) {
	r := newReceiver(repository)
	file, below := r.add("a", appfiles.WritePointer), r.add("a/b", appfiles.DeletePointer)
	r.answer()
	below.Park()
	file.obstacle = below.Item
	r.Advance()
	wantWaits(t, false, below)
}

func TestDatabaseWaitsUntilItsJournalCanFollow(t *testing.T) {
	r := newReceiver(database)
	db, log := r.add("db", appfiles.WriteData), r.add("db-wal", appfiles.WritePointer)
	r.answer()
	wantWaits(t, true, db, log)
	log.Park()
	wantWaits(t, false, db)
	db.Remove(true)
	r.add("db", appfiles.WriteData).Remove(false) // a later one, whose peer has gone
	wantWaits(t, false, log)
}

func TestStuckDatabaseTakesTheNextSet(t *testing.T) {
	r := newReceiver(database)
	db := r.add("db", appfiles.WriteData)
	r.answer()
	later := r.add("db-wal", appfiles.DeletePointer)
	for _, stuck := range []bool{false, true} {
		db.stuck = stuck
		if r.answer(); later.Proven() != stuck || !db.Proven() {
			t.Errorf("stuck: %t; the database is proven: %t, and the later version: %t", stuck, db.Proven(), later.Proven())
		}
	}
}

type changes map[string]State

func (changes) Find(found func())          { found() }
func (changes) Check(string)               {}
func (c changes) Writes() iter.Seq[string] { return maps.Keys(c) }
func (c changes) State(path string) State  { return c[path] }

func TestRefWaitsForThePackThatHasReplacedItsData(t *testing.T) {
	const first, second = ".git/objects/pack/pack-1", ".git/objects/pack/pack-2"
	pending, now := changes{first: Reading}, time.Now()
	o := NewOutbox(new(merkle.Tree), pending)
	var ref Ticket
	wantAwaited := func(after time.Duration, want string) {
		t.Helper()
		now = now.Add(after)
		o.AwaitsWrites(&ref, repository, appfiles.WritePointer, now)
		o.ListUnpublished()
		if waits := o.AwaitsWrites(&ref, repository, appfiles.WritePointer, now); ref.Awaited != want || waits != (want != "") {
			t.Fatalf("waits: %v, for %q; want %q", waits, ref.Awaited, want)
		}
	}
	wantAwaited(0, first)
	wantAwaited(time.Hour, first)
	delete(pending, first)
	pending[second] = Written
	wantAwaited(0, second)
	wantAwaited(maxWait, "")
}

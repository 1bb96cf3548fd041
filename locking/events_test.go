package locking

import (
	"errors"
	"reflect"
	"testing"
	"time"
)

// tableWithEventLog returns a table, its event log, and a function that applies a command.
func tableWithEventLog(t testing.TB) (table *Table, past *EventLog, do func(Command)) {
	past = new(EventLog)
	table = NewTable(func(c Change) { past.Changed(table, c, time.Duration(table.Index())*time.Second) })
	return table, past, func(c Command) {
		t.Helper()
		r, err := DecodeResult(table.Apply(table.Index()+1, encode(t, c)))
		if err != nil || r.Status == Denied {
			t.Fatalf("%T: got %+v, %v", c, r, err)
		}
	}
}

// seenEvent is a lock event without the fields that all events of a test share.
type seenEvent struct {
	id   RequestID
	over bool
	ago  time.Duration
}

func eventsIn(r Report) (out []seenEvent) {
	for _, n := range r.News {
		out = append(out, seenEvent{n.Claim.Request, n.Over, n.Ago})
	}
	return out
}

// TestEventsAreTheSameInOneReportOrSeveral has one listener get in pieces what another gets at once. A third has been
// away for too long.
func TestEventsAreTheSameInOneReportOrSeveral(t *testing.T) {
	table, past, do := tableWithEventLog(t)
	open := &Open{Request: id(100), Node: nodeID(1), Host: "h", Length: time.Minute}
	do(open)
	s := Session{nodeID(1), open.epoch()}
	begin := past.Begin(table).Upto
	do(lock(1, s, named("n")))
	do(delegate(2, s, onePath("a")))
	do(lock(3, s, named("n")))
	middle := past.Report(table, begin, 9*time.Second)
	if want := []seenEvent{{id(1), false, 7 * time.Second}}; !reflect.DeepEqual(eventsIn(middle), want) {
		t.Errorf("what is held: got %v, want %v", eventsIn(middle), want)
	}
	do(release(1))
	then := past.Report(table, middle.Upto, 9*time.Second)
	if want := []seenEvent{{id(1), true, 4 * time.Second}, {id(3), false, 4 * time.Second}}; !reflect.DeepEqual(eventsIn(then), want) {
		t.Errorf("after that: got %v, want %v", eventsIn(then), want)
	}
	if got := past.Report(table, begin, 0); len(got.News) != 3 || got.Gap {
		t.Errorf("all: got %v", eventsIn(got))
	}
	table.Raise(7) // at no index of its own; all sessions end
	last := past.Report(table, past.events[2].At, 0)
	if want := []seenEvent{{id(3), true, 0}}; !reflect.DeepEqual(eventsIn(last), want) {
		t.Errorf("after a raise: got %v, want %v", eventsIn(last), want)
	}
}

// TestDroppedEventsAreReportedAsAGap has more happen than is remembered, and a table be restored.
func TestDroppedEventsAreReportedAsAGap(t *testing.T) {
	table, past, do := tableWithEventLog(t)
	open := &Open{Request: id(100), Node: nodeID(1), Host: "h", Length: time.Minute}
	do(open)
	s, begin := Session{nodeID(1), open.epoch()}, past.Begin(table).Upto
	do(lock(1, s, named("held")))
	for i := range maxLoggedEvents / 2 {
		do(lock(1000+i, s, named("n")))
		do(release(1000 + i))
	}
	late := past.events[0].At
	gap := past.Report(table, begin, 0)
	if want := []seenEvent{{id(1), false, 0}}; !gap.Gap || !reflect.DeepEqual(eventsIn(gap), want) {
		t.Errorf("who has missed too much: got %+v, want a gap, and %v", gap, want)
	}
	if r := past.Report(table, gap.Upto, 0); r.Gap || len(r.News) > 0 {
		t.Errorf("after that: got %+v, want nothing", r)
	}
	if r := past.Report(table, late, 0); r.Gap || len(r.News) != maxReport {
		t.Errorf("who has missed less: got %d, gap %v; want %d", len(r.News), r.Gap, maxReport)
	}
	if err := table.Restore(table.Snapshot()); err != nil {
		t.Fatal(err)
	}
	if r := past.Report(table, late, 0); !r.Gap {
		t.Errorf("restored: got %+v, want a gap", r)
	}
	if r := past.Report(table, gap.Upto, 0); r.Gap || len(r.News) > 0 {
		t.Errorf("restored, to who had heard all: got %+v, want nothing", r)
	}
}

func FuzzReport(f *testing.F) {
	r := Report{After: LogPosition{1, 2, 3}, Upto: LogPosition{4, 5, 6}, Gap: true, News: []LockEvent{
		{At: LogPosition{7, 8, 9}, Ago: time.Second, Over: true, Claim: Claim{Request: id(1), Scopes: []Scope{named("n")}}},
		{Cause: Forced, By: "me"},
	}}
	f.Add(EncodeReport(&r))
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := DecodeReport(b)
		if err != nil {
			if !errors.Is(err, ErrFormat) {
				t.Errorf("got %v, want ErrFormat", err)
			}
			return
		}
		if again, err := DecodeReport(EncodeReport(&r)); err != nil || !reflect.DeepEqual(again, r) {
			t.Errorf("got %+v, %v; want %+v", again, err, r)
		}
	})
}

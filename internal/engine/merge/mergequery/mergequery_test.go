package mergequery

import (
	"testing"
	"time"

	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/syncproto"
)

var self, other = merkle.NodeID{1}, merkle.NodeID{2}

func madeBy(node merkle.NodeID) *merkle.Entry {
	return &merkle.Entry{Version: merkle.Version{Author: node}}
}

func TestWaitForAnAuthor(t *testing.T) {
	s, now := New(self), time.Now()
	var sent []*syncproto.MergeQuery
	send := func(m *syncproto.MergeQuery) { sent = append(sent, m) }
	q := s.Begin("f", madeBy(self), madeBy(other), now)
	for _, step := range []struct {
		name string
		do   func()
		want reconcile.MergeQueryState
	}{
		{"it was never connected", func() {}, reconcile.MergeQueryState{Wait: grace}},
		{"it answers no queries", func() { s.Joined(other, nil) }, reconcile.MergeQueryState{Wait: grace}},
		{"it can be asked", func() { s.Joined(other, send) }, reconcile.MergeQueryState{Due: true, Wait: answerTime}},
		{"it was asked", func() { s.Ask(q) }, reconcile.MergeQueryState{Wait: answerTime}},
		{"its session was lost", func() { s.Parted(other) }, reconcile.MergeQueryState{Wait: maxWait}},
		{"it is back", func() { s.Joined(other, send) }, reconcile.MergeQueryState{Due: true, Wait: answerTime}},
		{"it has answered", func() { s.Ask(q); q.Answered(other, sent[1]) }, reconcile.MergeQueryState{}},
	} {
		step.do()
		if got := s.State(q, now); got != step.want {
			t.Errorf("%s: got %+v, want %+v", step.name, got, step.want)
		}
	}
}

func TestAnswerWaitsForTheResult(t *testing.T) {
	s, answers := New(self), 0
	s.Joined(other, func(*syncproto.MergeQuery) { answers++ })
	s.Asked(other, &syncproto.MergeQuery{ID: 7, Path: "f"})
	for i, want := range []int{0, 1, 1} {
		if s.Answer(func(*syncproto.MergeQuery) bool { return i == 0 }); answers != want {
			t.Errorf("turn %d: got %d answers, want %d", i, answers, want)
		}
	}
}

func TestAuthorsDoNotWaitForEachOther(t *testing.T) {
	q := New(self).Begin("f", madeBy(self), madeBy(other), time.Now())
	for _, author := range []bool{false, true} {
		if got := q.Delays(&syncproto.MergeQuery{Author: author}); got == author {
			t.Errorf("the asker is an author: %v: got delayed %v", author, got)
		}
	}
}

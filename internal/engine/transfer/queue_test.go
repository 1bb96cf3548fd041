package transfer

import (
	"slices"
	"testing"

	"resonate/merkle"
)

// TestLongFilesTakeTurns sees a small file served between the parts of a long one.
func TestLongFilesTakeTurns(t *testing.T) {
	q := newJobQueue()
	long := &Job{long: &longFetch{sources: []*jobQueue{q}}}
	q.put(long)
	if w := q.take(true); w.long != long || w.blocks != nil {
		t.Fatalf("got %+v, want the long file to be prepared", w)
	}
	for i := range 1000 {
		long.long.todo, long.Blocks = append(long.long.todo, i), append(long.Blocks, merkle.Block{Size: 1})
	}
	long.long.have = make([]bool, 1000)
	q.put(long)
	q.put(long)
	seen, small := 0, 0
	for n := 0; seen < 1000 || small < 3; n++ {
		w := q.take(true)
		switch {
		case w.long == long && len(w.blocks) > 0 && len(w.blocks) <= maxPiece:
			seen += len(w.blocks)
		case len(w.batch) > 0:
			small += len(w.batch)
		default:
			t.Fatalf("got %+v", w)
		}
		if n < 3 {
			q.put(&Job{Entry: &merkle.Entry{}})
		}
		if n == 8 && small < 3 {
			t.Errorf("%d small files among 8 pieces of work, want 3", small)
		}
	}
	short, last := &Job{Entry: &merkle.Entry{}}, &Job{long: &longFetch{sources: []*jobQueue{q}}}
	q.put(short)
	q.put(last)
	if left := q.close(); !slices.Equal(left, []*Job{short}) || q.take(true) != nil || q.put(last) {
		t.Errorf("closed: got %v, want the small file alone, and nothing more", left)
	}
	if left := q.drain(); !slices.Equal(left, []*Job{last}) || q.drain() != nil {
		t.Errorf("drained: got %v, want the long file, once", left)
	}
}

// TestFewLongFilesAreOpen has more long files queued than a process may have open: few are begun before others are
// done.
func TestFewLongFilesAreOpen(t *testing.T) {
	t.Parallel()
	q := newJobQueue()
	for range 1000 {
		q.put(&Job{long: &longFetch{sources: []*jobQueue{q}}})
	}
	open, done := 0, 0
	for done < 1000 {
		w := q.take(true)
		if w.blocks != nil {
			open, done = open-1, done+1
			continue
		}
		if open++; open > 2*longTurns {
			t.Fatalf("%d files are open when %d are done", open, done)
		}
		w.long.Blocks, w.long.long.todo, w.long.long.have = merkle.BlockList{{Size: 1}}, []int{0}, []bool{false}
		q.put(w.long)
	}
}

func TestUrgentJobsComeFirst(t *testing.T) {
	q := newJobQueue()
	for range 100 {
		q.put(&Job{Entry: &merkle.Entry{}})
		q.put(&Job{long: &longFetch{sources: []*jobQueue{q}}})
	}
	small, long := &Job{Entry: &merkle.Entry{}}, &Job{long: &longFetch{sources: []*jobQueue{q}}}
	for _, j := range []*Job{small, long} {
		q.put(j)
		j.Prioritize()
		q.advance(j)
	}
	if first, second := q.take(true), q.take(true); !slices.Equal(first.batch, []*Job{small}) || second.long != long {
		t.Errorf("got %+v and %+v, want the small file alone, and then the long one", first, second)
	}
}

func smallJob(edit bool) *Job {
	return &Job{Entry: &merkle.Entry{Size: batchBytes}, Edit: edit}
}

func TestEditsComeBetweenUrgentJobsAndBulkWork(t *testing.T) {
	q := newJobQueue()
	bulk, older, newer, urgent := smallJob(false), smallJob(true), smallJob(true), smallJob(false)
	film := &Job{Edit: true, long: &longFetch{sources: []*jobQueue{q}, begun: true, todo: make([]int, 10*editBlocks)}}
	urgent.Prioritize()
	for _, j := range []*Job{bulk, film, urgent, older, newer} {
		q.put(j)
	}
	for i, want := range []*Job{urgent, newer, older, bulk} {
		if w := q.take(true); !slices.Equal(w.batch, []*Job{want}) {
			t.Errorf("work %d: got %+v, want %+v", i, w, want)
		}
	}
}

func TestBulkWorkDoesNotStarve(t *testing.T) {
	q := newJobQueue()
	bulk := smallJob(false)
	q.put(bulk)
	for range maxWindow/batchBytes + 1 {
		if q.put(smallJob(true)); q.take(true).batch[0] == bulk {
			return
		}
	}
	t.Error("the bulk file got no turn between the edits")
}

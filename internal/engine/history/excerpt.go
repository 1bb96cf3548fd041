package history

import (
	"maps"
	"math"
	"slices"

	"resonate/internal/folder/audit"
	"resonate/merkle"
)

// An excerpt finds the records of the audit that concern some paths, so that their past costs what has happened to
// them. For those paths it gives the timelines that a replay of all records would.
//
// A timeline needs the records of its path and of the directories above it, and the timelines of the paths from which
// something has moved there. These show only in the records. So the excerpt replays what it has, adds what that shows
// to be missing, and begins again.
type excerpt struct {
	search *audit.Search
	extent audit.Extent
	wanted pathSet

	until    map[string]uint64   // by path, with all below it: the record before which its timeline has to be right
	below    map[string][]string // by directory: the paths in until that are below it
	contents map[audit.ContentHash]bool
	grown    bool // since the last replay began
	budget   int  // of records and paths; with none left, a replay of all is the quicker way
}

const always = math.MaxUint64

func newExcerpt(search *audit.Search, wanted pathSet) (*excerpt, error) {
	extent, err := search.Extent()
	e := &excerpt{
		search: search, extent: extent, wanted: wanted, budget: int(extent.Records),
		until: make(map[string]uint64), below: make(map[string][]string), contents: make(map[audit.ContentHash]bool),
	}
	for _, path := range wanted.roots() {
		e.need(path, always)
	}
	return e, err
}

// renames is readPast, also for the other names that the wanted files have had.
func (e *excerpt) renames() (*renames, error) {
	for {
		p, err := e.replay()
		r := newRenames(p)
		if err != nil || e.isWhole() {
			return r, err
		}
		if e.needOtherNames(r); !e.grown {
			return r, nil
		}
	}
}

func (e *excerpt) isWhole() bool { return e.until[""] == always }

// replay replays the records of the paths and contents that are known to be needed.
func (e *excerpt) replay() (*replayedLog, error) {
	if e.budget < 0 {
		e.need("", always)
	}
	q := audit.Query{Below: []string{""}}
	if !e.isWhole() {
		q.Below, q.Contents = slices.Collect(maps.Keys(e.until)), slices.Collect(maps.Keys(e.contents))
		q.Paths = slices.AppendSeq(slices.Clone(q.Below), maps.Keys(e.below))
	}
	p := &replayedLog{begins: e.extent.Begins, complete: e.extent.Complete}
	var moves []audit.Item
	e.grown, e.budget = false, e.budget-len(q.Paths)
	err := e.search.Read(q, func(it audit.Item) error {
		if e.budget--; it.Other != "" && it.Kind != audit.Conflict && !e.isWhole() {
			moves = append(moves, it)
		}
		p.replay(&it.Record)
		return nil
	})
	for _, move := range slices.Backward(moves) {
		e.needSource(move.Other, move.Path, move.Number)
	}
	return p, err
}

// needSource adds what the move with a number has brought to a needed path.
func (e *excerpt) needSource(from, to string, number uint64) {
	if e.neededUntil(to) > number {
		e.need(from, number)
	}
	for _, path := range e.below[to] {
		if e.until[path] > number {
			e.need(from+path[len(to):], number)
		}
	}
}

// needOtherNames adds the paths and contents on which the lineages of the wanted paths rest, and their later names.
func (e *excerpt) needOtherNames(r *renames) {
	seen := make(refSet)
	for _, root := range e.wanted.roots() {
		top, _ := r.find(root)
		top.walk(root, func(path string, _ *node) {
			for _, own := range r.pathHistoryOf(path) {
				for _, at := range r.followUnseen(own, seen) {
					e.needState(r, at)
				}
			}
		})
	}
}

// needState adds the path of a state, and all that have had its content: the file may have been renamed to one.
func (e *excerpt) needState(r *renames, at ref) {
	e.need(at.path, always)
	s := r.state(at)
	if s.kind != merkle.File || !identifies(s.content) {
		return
	}
	if !e.contents[s.content] {
		e.contents[s.content], e.grown = true, true
	}
	for _, equal := range r.equal(at) {
		e.need(equal.path, always)
	}
}

func (e *excerpt) neededUntil(path string) uint64 {
	until := e.until[""]
	for ; path != ""; path, _ = merkle.SplitPath(path) {
		until = max(until, e.until[path])
	}
	return until
}

// need notes that the timelines at and below path have to be right before the record with a number.
func (e *excerpt) need(path string, until uint64) {
	if e.neededUntil(path) >= until {
		return
	}
	if e.until[path] == 0 {
		for dir, _ := merkle.SplitPath(path); dir != ""; dir, _ = merkle.SplitPath(dir) {
			e.below[dir] = append(e.below[dir], path)
		}
	}
	e.until[path], e.grown = until, true
}

func openExcerpt(h Host, wanted pathSet) (*excerpt, error) {
	search, err := h.SearchAudit()
	if err != nil {
		return nil, err
	}
	return newExcerpt(search, wanted)
}

// readPast returns a past in which the timelines of some paths are right.
func readPast(h Host, wanted pathSet) (*replayedLog, error) {
	e, err := openExcerpt(h, wanted)
	var p *replayedLog
	for err == nil && (p == nil || e.grown) {
		p, err = e.replay()
	}
	return p, err
}

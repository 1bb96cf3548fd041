package joining

import (
	"maps"
	"slices"

	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file is the join through a store (see joining.go). A store shows the trees of several machines in short
// sessions, and may lack a content permanently, so the join cannot wait for its versions. Instead the node judges its
// files once, before it downloads or uploads any. An outdated file that its successor may replace gets the version that
// it once had in the folder, as if the node were a member that has been away. Nothing is withheld after that.

// A Past returns the versions of a path that the folder has now, and those that have ended. None is a tombstone.
type Past func(path string) (present, ended []*merkle.Entry)

// A StoreInquiry asks a store which of the files that this joining node brings are old versions from the shared folder.
type StoreInquiry struct {
	*inquiry
	versions map[string]*merkle.Entry // by path: what the file was in the folder, if a present version has seen that
}

// AskStore returns the list of this node's files, to be checked against a store's past versions. It returns nil if no
// join is under way, or the join has already judged its files. The disk must have been read.
func (s *State) AskStore() *StoreInquiry {
	if !s.Sorting() {
		return nil
	}
	return &StoreInquiry{s.newInquiry(), make(map[string]*merkle.Entry)}
}

// Answer looks up each file in past, and records whether the shared folder has had it, and has replaced or deleted it
// since. It may run on any goroutine.
func (q *StoreInquiry) Answer(past Past) {
	q.verdicts = make([]Verdict, len(q.files))
	for i, f := range q.files {
		present, ended := past(f.Path)
		isEqual := func(e *merkle.Entry) bool { return f.Present(e) == 0 }
		if slices.ContainsFunc(present, isEqual) {
			continue
		}
		v := Gone
		if len(present) > 0 {
			v = Replaced
		}
		for _, e := range ended {
			if !isEqual(e) {
				continue
			}
			if v |= Had; f.MTime == e.MTime || reconcile.IsRounded(f.MTime, e.MTime) {
				v |= SameDate
			}
			if slices.ContainsFunc(present, func(next *merkle.Entry) bool { return next.Version.Vector.Covers(e.Version.Vector) }) {
				q.versions[f.Path] = e
			}
		}
		q.verdicts[i] = v
	}
}

// Answered acts on what a store knows of this node's files: each outdated file gets the version that it once had in the
// shared folder, or is set aside. That ends the join, unless this node's files have yet to give way to those of an
// inviting machine.
func (s *State) Answered(q *StoreInquiry, store merkle.NodeID) {
	if !s.Sorting() { // a member's answer has come first
		return
	}
	s.setAsideOutdated(q.inquiry)
	var held []string
	for _, path := range slices.Sorted(maps.Keys(s.outdated)) {
		if e := q.versions[path]; e == nil || !s.c.Host.Adopt(path, e) {
			held = append(held, path)
		}
	}
	clear(s.outdated)
	if s.c.Host.SetAside(held, nil); s.inviter == store || !s.c.Yields {
		for _, path := range s.own() { // a connected member may have compared its tree without them
			s.withheld[path] = true
		}
		s.end()
	}
}

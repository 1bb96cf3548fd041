// Package problems keeps the problems that "resonate status" shows. Each has an owner, the part of the replica that
// has reported it. Several owners may have a problem at one path, and each clears only its own.
package problems

import (
	"log/slog"
	"slices"
	"time"

	"resonate/internal/control"
)

// An Owner names the work that has failed. Users never see it.
type Owner string

type problem struct {
	control.Problem
	owner Owner
}

// A Set has the problems of one folder. It belongs to the replica's loop.
type Set struct {
	byPath  map[string][]problem // in the order in which their owners first reported them
	changed func(path string, has bool)
	log     *slog.Logger
}

// New returns an empty Set. It calls changed when a path gets its first problem, or loses its last.
func New(changed func(path string, has bool), log *slog.Logger) *Set {
	return &Set{byPath: make(map[string][]problem), changed: changed, log: log}
}

// Report sets and logs the problem that an owner has at a path. A repeated cause keeps its time, and is not logged.
func (s *Set) Report(owner Owner, path, cause, remedy string) {
	if list, i := s.find(owner, path); i < 0 || list[i].Cause != cause {
		s.log.Warn("cannot be synced", "path", path, "cause", cause, "remedy", remedy)
	}
	s.Set(owner, path, cause, remedy)
}

// Set is Report without the log, for a cause that many paths share.
func (s *Set) Set(owner Owner, path, cause, remedy string) {
	list, i := s.find(owner, path)
	if i >= 0 && list[i].Cause == cause {
		return
	}
	p := problem{control.Problem{Path: path, Cause: cause, Remedy: remedy, Since: time.Now()}, owner}
	if i >= 0 {
		list[i] = p
		return
	}
	if s.byPath[path] = append(list, p); len(list) == 0 {
		s.changed(path, true)
	}
}

// Clear removes the problem that an owner has at a path, if any.
func (s *Set) Clear(owner Owner, path string) {
	switch list, i := s.find(owner, path); {
	case i < 0:
	case len(list) > 1:
		s.byPath[path] = slices.Delete(list, i, i+1)
	default:
		delete(s.byPath, path)
		s.changed(path, false)
	}
}

func (s *Set) find(owner Owner, path string) (list []problem, i int) {
	list = s.byPath[path]
	return list, slices.IndexFunc(list, func(p problem) bool { return p.owner == owner })
}

// Of returns the problem that an owner has at a path, or nil.
func (s *Set) Of(owner Owner, path string) *control.Problem {
	list, i := s.find(owner, path)
	if i < 0 {
		return nil
	}
	own := list[i].Problem
	return &own
}

// First returns the first problem of a path, or nil.
func (s *Set) First(path string) *control.Problem {
	list := s.byPath[path]
	if len(list) == 0 {
		return nil
	}
	first := list[0].Problem
	return &first
}

// FirstOwner returns the owner of the first problem of a path, which must have one.
func (s *Set) FirstOwner(path string) Owner { return s.byPath[path][0].owner }

// Append appends all problems of a path to out.
func (s *Set) Append(out []control.Problem, path string) []control.Problem {
	for _, p := range s.byPath[path] {
		out = append(out, p.Problem)
	}
	return out
}

package members

import (
	"maps"
	"slices"
	"time"
)

// An ephemeral node was admitted on the terms that it is forgotten after some absence. Thousands may come and go, and
// their statements would fill the set. So a member later lists them as gone. That forgets them, like a forget
// statement, and each node then drops the statements by and about them, unless something else depends on those.

const (
	maxEphemeral = 1 << 42 // milliseconds of absence; that fits a time.Duration
	minGone      = 16      // nodes in a statement that lists them as gone
)

func millis(d time.Duration) uint64 { return min(uint64(max(0, d.Milliseconds())), maxEphemeral) }

// absence returns Member.Ephemeral for the nodes that a statement admits.
func (s *Statement) absence() time.Duration { return time.Duration(s.ephemeral) * time.Millisecond }

// Ephemerals returns the ephemeral members and guests, without the forgotten ones and without labels.
func (s *Set) Ephemerals() (list []Member) {
	v := s.current.Load()
	for id := range v.ephemeral {
		if v.removal(id) == nil {
			list = append(list, v.member(id))
		}
	}
	slices.SortFunc(list, byAdmission)
	return list
}

// SignOfLife returns a number that changes whenever a node has signed another profile.
func (s *Set) SignOfLife(id ID) uint64 {
	if p := s.current.Load().profiles[id]; p != nil {
		return p.seq
	}
	return 0
}

// ShowLife signs this node's profile again, so that members which it does not reach directly hear of it.
func (s *Set) ShowLife(now time.Time) (changed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	v := s.current.Load()
	if p := v.profiles[v.self.ID()]; p != nil {
		return s.addStatement(kindProfile, p.statementBody, now)
	}
	return s.addStatement(kindProfile, statementBody{}, now)
}

// Sweepable returns ephemeral nodes that were forgotten at least their absence ago, and whose statements could be
// dropped. It returns none until they are enough for a statement.
func (s *Set) Sweepable(now time.Time) []ID {
	v, old := s.current.Load(), map[ID]*Statement{}
	for id, absence := range v.ephemeral {
		if end := v.removal(id); end != nil && now.Sub(timeOf(end)) >= absence {
			old[id] = end
		}
	}
	if len(old) < minGone {
		return nil
	}
	ids := needless(slices.Collect(maps.Values(v.kept)), old, v.self.ID())
	if ids = slices.DeleteFunc(ids, func(id ID) bool { return v.gone[id] != nil }); len(ids) < minGone {
		return nil
	}
	return ids[:min(len(ids), maxAdmits)]
}

// Sweep lists the Sweepable nodes as gone, and reports whether there were any.
func (s *Set) Sweep(now time.Time) (changed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ids := s.Sweepable(now)
	if len(ids) == 0 {
		return false, nil
	}
	return s.addStatement(kindGone, statementBody{brought: ids}, now)
}

// goneIn returns the first statement that lists each node as gone.
func goneIn(k kept) map[ID]*Statement {
	gone := make(map[ID]*Statement)
	for _, s := range k {
		for _, id := range s.brought {
			if old := gone[id]; s.kind == kindGone && (old == nil || s.before(old)) {
				gone[id] = s
			}
		}
	}
	return gone
}

// isNeedless returns a function that reports whether a statement is by or about a needless node.
func isNeedless(all []*Statement, gone map[ID]*Statement, self ID) (drop func(*Statement) bool) {
	dropped := make(map[ID]bool)
	for _, id := range needless(all, gone, self) {
		dropped[id] = true
	}
	return func(s *Statement) bool { return dropped[s.by] || dropped[s.whom] }
}

// needless returns those candidates on which nothing depends, each after those that it has admitted. Such a node was
// admitted by one node at most, and has stated only its profile, things about other needless nodes, and admissions that
// no chain needs. Its machine was not removed with it.
func needless(all []*Statement, candidates map[ID]*Statement, self ID) (ids []ID) {
	concerning, anchored := make(map[ID][]*Statement), make(map[ID]bool)
	for _, s := range all {
		for _, id := range []ID{s.by, s.whom} {
			if candidates[id] != nil && id != self && !id.IsZero() {
				concerning[id] = append(concerning[id], s)
			}
		}
		anchored[s.whom] = anchored[s.whom] || s.kind == kindAdmit && candidates[s.by] == nil
	}
	dropped := make(map[ID]bool)
	matters := func(id ID) bool {
		var admitter ID
		for _, s := range concerning[id] {
			if s.kind == kindAdmit && s.whom == id && !dropped[s.by] {
				if !admitter.IsZero() && admitter != s.by {
					return true
				}
				admitter = s.by
			}
		}
		return slices.ContainsFunc(concerning[id], func(s *Statement) bool {
			if s.whom == id {
				return s.kind == kindRemoval
			}
			spare := s.kind == kindAdmit && (s.whom == admitter || anchored[s.whom])
			return s.kind != kindProfile && !dropped[s.whom] && !spare
		})
	}
	order := slices.SortedFunc(maps.Keys(concerning), func(a, b ID) int { return slices.Compare(a[:], b[:]) })
	for before := -1; before < len(ids); {
		before = len(ids)
		for _, id := range order {
			if !dropped[id] && !matters(id) {
				dropped[id], ids = true, append(ids, id)
			}
		}
	}
	return ids
}

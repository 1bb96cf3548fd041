package report

import (
	"cmp"
	"slices"

	"resonate/internal/control"
	"resonate/merkle"
)

// maxNamed is how many of the changes that are only here a status names.
const maxNamed = 10

// addOnlyHere counts the paths whose state on this disk no peer and no store is known to have, and names the first.
func (r *Reporter) addOnlyHere(s *control.Status, w Work) {
	for id, seen := range r.sessions.SeenByMembers() {
		if id != r.folder.Marker.Node && !r.sessions.IsWitness(id) {
			r.catalog.NoteKnown(seen)
		}
	}
	inTree := r.catalog.Undelivered()
	s.OnlyHere += w.MoreLocal
	for path, deleted := range w.Local {
		if r.catalog.CountsAsUndelivered(path, r.catalog.Tree.Get(path)) {
			inTree-- // what is on disk replaces it
		}
		if !deleted || r.catalog.IsKnownElsewhere(path) {
			s.OnlyHere++
			name(s, control.Unsent{Path: path, Deleted: deleted})
		}
	}
	left := r.mostUndelivered(s, w, inTree)
	if left <= 0 {
		return
	}
	s.OnlyHere += left
	for _, path := range r.catalog.SomeUndelivered(maxNamed) {
		if _, isLocal := w.Local[path]; !isLocal && (left == inTree || r.sessions.Awaits(path)) {
			name(s, control.Unsent{Path: path, Deleted: !r.catalog.Tree.Get(path).Live()})
		}
	}
	s.OnlyHerePaths = s.OnlyHerePaths[:min(len(s.OnlyHerePaths), s.OnlyHere)]
}

// maxOnlyHere is how many such changes OnlyHere lists.
const maxOnlyHere = 10_000

// OnlyHere lists the changes that a status counts. local and more are as in Work. It reads the whole tree.
func (r *Reporter) OnlyHere(s *control.Status, local map[string]bool, more int) control.OnlyHere {
	paths, fromTree := []control.Unsent{}, s.OnlyHere-more
	for path, deleted := range local {
		if !deleted || r.catalog.IsKnownElsewhere(path) {
			paths, fromTree = append(paths, control.Unsent{Path: path, Deleted: deleted}), fromTree-1
		}
	}
	all := fromTree >= r.catalog.Undelivered()-len(local) // else a connected peer has the others
	for path, e := range r.catalog.Tree.All("") {
		if fromTree <= 0 || len(paths) >= maxOnlyHere {
			break
		}
		if _, isLocal := local[path]; !isLocal && r.catalog.CountsAsUndelivered(path, e) && (all || r.sessions.Awaits(path)) {
			paths, fromTree = append(paths, control.Unsent{Path: path, Deleted: !e.Live()}), fromTree-1
		}
	}
	slices.SortFunc(paths, func(a, b control.Unsent) int { return cmp.Compare(a.Path, b.Path) })
	return control.OnlyHere{Count: s.OnlyHere, Paths: paths[:min(len(paths), maxOnlyHere)]}
}

// name lists a change in a status if it is among the first by its path.
func name(s *control.Status, c control.Unsent) {
	i, _ := slices.BinarySearchFunc(s.OnlyHerePaths, c, func(a, b control.Unsent) int { return cmp.Compare(a.Path, b.Path) })
	if i < maxNamed {
		s.OnlyHerePaths = slices.Insert(s.OnlyHerePaths[:min(len(s.OnlyHerePaths), maxNamed-1)], i, c)
	}
}

// mostUndelivered bounds n, the number of undelivered changes in the tree. A peer confirms them only when the trees
// become equal. Until then it has all but those that its session still has to send.
func (r *Reporter) mostUndelivered(s *control.Status, w Work, n int) int {
	if s.Store != nil && s.Store.Uploaded {
		return 0
	}
	for _, listed := range s.Peers {
		id, _ := merkle.ParseNodeID(listed.ID) // without one it has no session
		if p := r.sessions.Peers()[id]; p != nil && p.WasEqual && !p.SendOnly && !p.Indirect && w.StoresTree(p) {
			n = min(n, listed.ToSend.Files)
		}
	}
	return n
}

package replication

import (
	"slices"
	"strings"

	"resonate/internal/engine/peers/session"
	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/syncproto"
)

// A peer's held change or problem must not keep this node from being in sync, if this node ignores the path or has not
// selected it. So a shortfall (divergence.go) lists places, the paths at or below which the held changes and problems
// are. The other node replies with the places that it leaves out. Neither learns the other's ignore patterns.

// placesOf shortens paths to their ancestors until the list fits into a Shortfall message, and drops those below
// another. It returns nil if that is impossible. It modifies paths.
func placesOf(paths []string) []string {
	if slices.ContainsFunc(paths, func(path string) bool { return safefs.Valid(path) != nil }) { // not a problem of one path
		return nil
	}
	for depth := 64; depth > 0; depth /= 2 {
		for i, path := range paths {
			if names := strings.SplitN(path, "/", depth+1); len(names) > depth {
				paths[i] = path[:len(path)-len(names[depth])-1]
			}
		}
		if paths = folder.Outermost(paths); len(strings.Join(paths, "/")) <= syncproto.MaxPlaces {
			return paths
		}
	}
	return nil
}

// leftOutOf returns those of the paths at which p has reported held changes or problems that this node ignores or has
// not selected.
func (t *Tracker) leftOutOf(p *session.Peer) (places []string) {
	for _, path := range t.shortfalls.received[p].Places {
		if t.host.LeavesOut(path, t.tree.Get(path).IsDir()) {
			places = append(places, path)
		}
	}
	return places
}

// isExcused reports whether all held changes and problems of a peer are at paths that this node ignores or has not
// selected. They then do not keep this node from being in sync.
func (t *Tracker) isExcused(p *session.Peer) bool {
	places := t.shortfalls.received[p].Places
	return len(places) > 0 && slices.Equal(places, t.shortfalls.sent[p].LeftOut)
}

// LeftOutAt returns a test for the paths that a peer has said it leaves out, or nil if there are none.
func (t *Tracker) LeftOutAt(p *session.Peer) func(path string) bool {
	places := t.shortfalls.received[p].LeftOut
	if len(places) == 0 {
		return nil
	}
	set := make(map[string]bool, len(places))
	for _, place := range places {
		set[place] = true
	}
	return func(path string) bool {
		for ; path != "" && !set[path]; path, _ = merkle.SplitPath(path) {
		}
		return path != ""
	}
}

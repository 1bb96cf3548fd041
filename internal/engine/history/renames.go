package history

import (
	"encoding/binary"
	"slices"
	"sort"
	"strings"
	"time"

	"resonate/internal/folder/audit"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// A history keeps a version under the name that the file had when it was displaced. This file finds, in the audit, the
// other names under which the versions of a path may be kept. It does no I/O.
//
// The audit records a rename to a free name as a move. Any other rename appears as a content that leaves one path, and
// comes to another at about the same time.

const (
	// pauseOfRename is the most by which the steps of one rename, or of one save, are apart.
	pauseOfRename = 5 * time.Second
	// maxEqual is how often a content may occur in the audit, and still identify a file.
	maxEqual = 64
)

// A ref names a state: the path, and the index in its timeline.
type ref struct {
	path string
	i    int
}

// A refSet has a bit for each state, with 64 neighbours in a word. A path may have a million.
type refSet map[ref]uint64

func (s refSet) add(at ref)      { s[ref{at.path, at.i >> 6}] |= 1 << (at.i & 63) }
func (s refSet) has(at ref) bool { return s[ref{at.path, at.i >> 6}]&(1<<(at.i&63)) != 0 }

// beforeAudit is the index of what a path held before its first record, if the audit is incomplete.
const beforeAudit = -1

// renames is a past with an index of the contents that were written more than once.
type renames struct {
	*replayedLog
	byContent map[audit.ContentHash][]ref
	// byName is set if the names have to support a rename that is not recorded. A restore can do without that, because
	// any file with the right content will do, but a list must not show an unrelated file.
	byName bool
}

func newRenames(p *replayedLog) *renames {
	r := &renames{replayedLog: p, byContent: make(map[audit.ContentHash][]ref)}
	repeated := p.repeatedContents()
	if len(repeated) == 0 {
		return r
	}
	p.root.walk("", func(path string, n *node) {
		for i, s := range n.states {
			if s.kind == merkle.File && repeated[prefixOf(s.content)] && identifies(s.content) {
				r.byContent[s.content] = append(r.byContent[s.content], ref{path, i})
			}
		}
	})
	return r
}

var emptyContent = auditHash(nil)

// identifies reports whether a content can show that two files are one. All empty files are equal.
func identifies(content audit.ContentHash) bool {
	return content != audit.ContentHash{} && content != emptyContent
}

// repeatedContents returns the prefixes of the contents that have appeared more than once, other than by a move. They
// are few, and sorting finds them much faster than a map of all contents would.
func (p *replayedLog) repeatedContents() map[uint64]bool {
	slices.Sort(p.written)
	repeated := make(map[uint64]bool)
	for i := 1; i < len(p.written); i++ {
		if p.written[i] == p.written[i-1] {
			repeated[p.written[i]] = true
		}
	}
	return repeated
}

func prefixOf(content audit.ContentHash) uint64 { return binary.BigEndian.Uint64(content[:]) }

// state returns the state at a ref. That before the audit has no kind.
func (r *renames) state(at ref) state {
	if at.i == beforeAudit {
		return state{since: r.begins}
	}
	return r.of(at.path)[at.i]
}

// next returns the state that has ended the one at a ref. ended is false if that is still current.
func (r *renames) next(at ref) (s state, ended bool) {
	if states := r.of(at.path); at.i+1 < len(states) {
		return states[at.i+1], true
	}
	return s, false
}

// equal returns the states that have the content of the one at a ref, unless it is not repeated, or too often.
func (r *renames) equal(at ref) []ref {
	if refs := r.byContent[r.state(at).content]; len(refs) <= maxEqual {
		return refs
	}
	return nil
}

// looksRenamed reports whether two states of equal content seem to be one file, although no move is recorded.
func (r *renames) looksRenamed(from, to ref) bool {
	end, ended := r.next(from)
	before, after := r.state(from), r.state(to)
	unrecorded := ended && end.to == nil && after.from == nil
	inTime := !before.since.After(after.since) && end.since.Sub(after.since).Abs() <= pauseOfRename
	return from.path != to.path && unrecorded && inTime && (!r.byName || namesFit(from.path, to.path, !end.live()))
}

// namesFit reports whether the file at one path is likely to have got the other. If its path was not freed, it can
// only have become a backup or a conflict copy of that.
func namesFit(from, to string, freed bool) bool {
	if name, isCopy := reconcile.ParseCopy(to); isCopy {
		return name.Of(from) || freed && baseName(from) == baseName(to)
	}
	stem := func(path string) string {
		before, _, _ := strings.Cut(strings.TrimLeft(baseName(path), "."), ".")
		return before
	}
	return freed || stem(from) == stem(to) || strings.Contains(baseName(to), baseName(from))
}

// renamedTo returns the states that a file has had next, under other names.
func (r *renames) renamedTo(from ref) (out []ref) {
	if end, _ := r.next(from); end.to != nil {
		return []ref{*end.to}
	}
	for _, to := range r.equal(from) {
		if r.looksRenamed(from, to) {
			out = append(out, to)
		}
	}
	return out
}

// follow returns at, and the states to which its file was renamed, directly or in steps.
func (r *renames) follow(at ref) []ref { return r.followUnseen(at, make(refSet)) }

// followUnseen is follow without what earlier calls with the same set have returned.
func (r *renames) followUnseen(at ref, seen refSet) []ref {
	if seen.has(at) {
		return nil
	}
	seen.add(at)
	out := []ref{at}
	for i := 0; i < len(out); i++ {
		for _, to := range r.renamedTo(out[i]) {
			if !seen.has(to) {
				seen.add(to)
				out = append(out, to)
			}
		}
	}
	return out
}

// current returns the path that has the file of a state now, unchanged, or "".
func (r *renames) current(at ref) string {
	for _, later := range r.follow(at) {
		if _, ended := r.next(later); !ended {
			return later.path
		}
	}
	return ""
}

// isSave reports whether a state is the moment in which an editor's save leaves a path empty. The editor has deleted
// the file, or has renamed it to a backup such as NAME~.
func (r *renames) isSave(at ref) bool {
	gap := r.state(at)
	after, ended := r.next(at)
	if gap.live() || !ended || after.since.Sub(gap.since) > pauseOfRename {
		return false
	}
	dir, name := merkle.SplitPath(at.path)
	backupDir, backup := merkle.SplitPath(gap.movedTo())
	return gap.to == nil || backupDir == dir && strings.Contains(backup, name)
}

// renamedFrom returns the state from which a file came to a free name. The new text of a save does not count: the
// versions before it are those of its path, not those of the editor's temporary file.
func (r *renames) renamedFrom(to ref) (from ref, ok bool) {
	if before := (ref{to.path, to.i - 1}); to.i > 0 && (r.state(before).live() || r.isSave(before)) {
		return from, false
	}
	if s := r.state(to); s.from != nil {
		return *s.from, true
	}
	var found []ref
	for _, from := range r.equal(to) {
		if end, _ := r.next(from); !end.live() && r.looksRenamed(from, to) {
			found = append(found, from)
		}
	}
	if len(found) > 1 { // equal files in a renamed directory
		found = slices.DeleteFunc(found, func(from ref) bool { return baseName(from.path) != baseName(to.path) })
	}
	if len(found) != 1 {
		return from, false
	}
	return found[0], true
}

func baseName(path string) string {
	_, name := merkle.SplitPath(path)
	return name
}

// firstOfFile returns the index of the first state of the file that a path has had, or has lost, at a ref. It does
// not go back into the states that were seen.
func (r *renames) firstOfFile(at ref, seen refSet) int {
	for ; at.i > 0; at.i-- {
		if before := (ref{at.path, at.i - 1}); seen.has(before) || !r.state(before).live() && !r.isSave(before) {
			return at.i
		}
	}
	return r.first()
}

// first returns the index at which all timelines begin.
func (r *renames) first() int {
	if r.complete {
		return 0
	}
	return beforeAudit
}

// A pathHistory is the states of a path. Before each that came by a rename are those of the file under its former
// names.
type pathHistory []ref

func (r *renames) pathHistoryOf(path string) (out pathHistory) {
	last := ref{path, len(r.of(path)) - 1}
	if last.i < 0 {
		return nil
	}
	seen := make(refSet)
	var add func(first int, last ref)
	add = func(first int, last ref) {
		for at := (ref{last.path, first}); at.i <= last.i; at.i++ {
			if seen.has(at) {
				continue
			}
			seen.add(at)
			if from, ok := r.renamedFrom(at); ok {
				add(r.firstOfFile(from, seen), from)
			}
			out = append(out, at)
		}
	}
	add(r.first(), last)
	return out
}

// timelineOf returns the states of l, or nil if it has none.
func (r *renames) timelineOf(l pathHistory) (out timeline) {
	for _, at := range l {
		out = append(out, r.state(at))
	}
	return out
}

// previous returns the last live state that differs from the current one. It passes over the parts of a file that was
// being written, unless there is nothing before them.
func (r *renames) previous(l pathHistory) (at ref, ok bool) {
	for i := len(l) - 2; i >= 0; i-- {
		s, now := r.state(l[i]), r.state(l[len(l)-1])
		sameFile := s.kind == merkle.File && now.kind == merkle.File && s.content == now.content
		end, _ := r.next(l[i])
		onlyRenamed := end.to != nil && *end.to == l[i+1]
		switch {
		case !s.live() || sameFile || onlyRenamed:
		case !end.extends:
			return l[i], true
		case !ok:
			at, ok = l[i], true
		}
	}
	return at, ok
}

// formerState returns the index in l of what the file was at a time, if it had another name than path then.
func (r *renames) formerState(l pathHistory, path string, when time.Time) (i int, ok bool) {
	for i, at := range slices.Backward(l) {
		s := r.state(at)
		end, ended := r.next(at)
		if s.live() && !s.since.After(when) && (!ended || end.since.After(when)) {
			return i, at.path != path
		}
	}
	return 0, false
}

// elsewhere returns the states of other paths that are versions of path: before it got its name, and after it was
// renamed. A deleted file also counts under each later name of its directory: a peer may have renamed that first.
func (r *renames) elsewhere(path string) (out []ref) {
	seen := make(refSet)
	for _, own := range r.pathHistoryOf(path) {
		if s := r.state(own); !s.live() {
			if s.from != nil && own.path != path {
				out = append(out, ref{own.path, own.i - 1})
			}
			continue
		}
		for _, at := range r.followUnseen(own, seen) {
			if at.path != path {
				out = append(out, at)
			}
		}
	}
	return out
}

// stateOfVersion returns the state that a kept version most likely is: the one that ended nearest to its time. Peers
// apply a change at other times than this node, and their clocks differ.
func (r *renames) stateOfVersion(v version) ref {
	states := r.of(v.Path)
	later := sort.Search(len(states), func(i int) bool { return states[i].since.After(v.Time) })
	best, least := ref{v.Path, beforeAudit}, time.Duration(-1)
	for end := max(later-2, 0); end < min(later+2, len(states)); end++ {
		wasLive := end == 0 && !r.complete || end > 0 && states[end-1].live()
		if apart := states[end].since.Sub(v.Time).Abs(); wasLive && (least < 0 || apart < least) {
			best.i, least = end-1, apart
		}
	}
	return best
}

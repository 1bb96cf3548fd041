package syncproto

import (
	"iter"
	"slices"

	"resonate/merkle"
)

// A Diff finds where a peer's tree differs from the local one, by requesting the levels whose hashes differ. The peer
// replies with Answer. A Diff does no I/O and is not safe for concurrent use.
//
// Both trees may change meanwhile, so a Diff may miss differences or report stale ones. The next comparison of the
// roots reveals that.
type Diff struct {
	Filter func(*merkle.Step) // if not nil, it may change the result of each level

	asked   map[merkle.BucketID]bool // requested and not yet answered
	pending []merkle.BucketID        // still to request; a stack, so it grows with the trees' depth, not their size
}

// Found is the result of comparing some levels.
type Found struct {
	Ask      *AskLevels // the next request to send, or nil
	Entries  []string   // paths whose entries differ; request them from the peer
	Subtrees []string   // directories unknown here; request everything below them
	Absent   []string   // local paths at and below which the peer has no entry
	Done     bool       // the comparison is complete
}

// NewDiff returns a Diff that has sent no request yet.
func NewDiff() *Diff {
	return &Diff{asked: make(map[merkle.BucketID]bool), pending: []merkle.BucketID{{}}}
}

// Start returns the first request, which is for the root of the folder.
func (d *Diff) Start() *AskLevels { return d.ask() }

// Take compares levels from the peer with t. Every difference is reported once, in one of the calls. Levels that were
// not asked for are an error that wraps merkle.ErrFormat.
func (d *Diff) Take(t *merkle.Tree, levels *Levels) (Found, error) {
	var found Found
	for _, l := range levels.List {
		if !d.asked[l.BucketID] {
			return Found{}, malformed("unrequested level of %.200q %q", l.Dir, l.Prefix)
		}
		if err := checkLevel(&l); err != nil {
			return Found{}, err
		}
		delete(d.asked, l.BucketID)
		step := t.Compare(l)
		if d.Filter != nil {
			d.Filter(&step)
		}
		found.Entries = append(found.Entries, step.Entries...)
		found.Subtrees = append(found.Subtrees, step.Subtrees...)
		found.Absent = append(found.Absent, step.Absent...)
		d.pending = append(d.pending, step.Ask...)
	}
	found.Ask = d.ask()
	found.Done = len(d.asked) == 0
	return found, nil
}

// ask returns a request for as many pending places as maxPlaces and the frame size allow, or nil if there are none.
func (d *Diff) ask() *AskLevels {
	var m AskLevels
	size := 0
	for len(d.pending) > 0 && len(d.asked) < maxPlaces && size < FrameTarget {
		last := len(d.pending) - 1
		p := d.pending[last]
		d.pending = d.pending[:last]
		if d.asked[p] {
			continue // happens only if the peer lists a name in two branches
		}
		d.asked[p] = true
		m.Places = append(m.Places, p)
		size += len(p.Dir) + len(p.Prefix)
	}
	if m.Places == nil {
		return nil
	}
	return &m
}

// A Tree is a merkle.Tree, or a view of one.
type Tree interface {
	Root() merkle.Summary
	Level(merkle.BucketID) merkle.Level
}

// Answer answers m from t, in messages that are not much longer than FrameTarget.
func Answer(t Tree, m *AskLevels) []*Levels {
	var out []*Levels
	size := FrameTarget
	for _, p := range m.Places {
		l := t.Level(p)
		n := levelSize(&l)
		if size+n > FrameTarget {
			out, size = append(out, new(Levels)), 0
		}
		last := out[len(out)-1]
		last.List = append(last.List, l)
		size += n
	}
	return out
}

// levelSize returns an upper bound of the encoded size of l.
func levelSize(l *merkle.Level) int {
	const tags = 16 // overhead of a message and its fields
	size := tags + len(l.Dir) + len(l.Prefix) + 16*merkle.HashSize
	for i := range l.Items {
		size += tags + len(l.Items[i].Name) + 2*merkle.HashSize
	}
	return size
}

// Ask returns the messages that ask for entries and subtrees, as found by a Diff, in frames of about FrameTarget.
func Ask(entries, subtrees []string) []Message {
	var out []Message
	for paths := range splitPaths(entries) {
		out = append(out, &AskEntries{paths})
	}
	for paths := range splitPaths(subtrees) {
		out = append(out, &AskSubtrees{paths})
	}
	return out
}

// splitPaths yields paths in pieces that fit a frame.
func splitPaths(paths []string) iter.Seq[[]string] {
	return func(yield func([]string) bool) {
		for len(paths) > 0 {
			n, size := 0, 0
			for n < len(paths) && n < MaxPaths && (n == 0 || size+len(paths[n]) < FrameTarget) {
				size += len(paths[n]) + 4
				n++
			}
			if !yield(slices.Clip(paths[:n])) {
				return
			}
			paths = paths[n:]
		}
	}
}

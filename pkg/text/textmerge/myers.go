package textmerge

import (
	"math"
	"slices"
)

// Two texts form a grid: x counts the lines of one, y those of the other. A path from the upper left corner to the
// lower right steps right for a line that is only in the first text, and down for one that is only in the second. Where
// both have the same line, it slides along a diagonal for free. Diagonals are numbered x - y. The path with the fewest
// steps is the smallest difference.
//
// The search advances from both corners in turn, and keeps the farthest path on each diagonal. Where two paths meet,
// the problem is split, and each half is solved in the same way.

// Limits of the effort, beyond which a good enough path is accepted instead of the shortest.
const (
	longSlide   = 20  // a slide of this many lines suggests a good path
	minSteps    = 256 // steps before such a path is accepted
	linesAStep  = 4   // lines per step that it must have advanced
	fewestSteps = 256 // least steps before the farthest path is accepted regardless
)

// A box is a part of the grid.
type box struct{ x, y span }

// A splitPoint is a point at which the path is split. before and after say whether each half is known to be short, and
// should be searched exactly.
type splitPoint struct {
	x, y          int
	before, after bool
}

type searcher struct {
	a, b     thinnedText
	forward  front // from the upper left corner
	backward front // from the lower right one
	steps    int   // after which the farthest path is accepted
}

// search marks the lines that are in only one of the texts as changed.
func search(a, b thinnedText) {
	diagonals := len(a.lines) + len(b.lines) + 3
	s := searcher{
		a: a, b: b, steps: max(bogusRoot(diagonals), fewestSteps),
		forward:  front{ends: make([]int, diagonals), zero: len(b.lines) + 1},
		backward: front{ends: make([]int, diagonals), zero: len(b.lines) + 1},
	}
	s.walk(box{span{0, len(a.lines)}, span{0, len(b.lines)}}, false)
}

// walk marks what is changed in a part of the texts.
func (s *searcher) walk(in box, exact bool) {
	for {
		slid := s.slide(in.x.start, in.y.start, in)
		in.x.start, in.y.start = in.x.start+slid, in.y.start+slid
		slid = s.slideBack(in.x.end, in.y.end, in)
		in.x.end, in.y.end = in.x.end-slid, in.y.end-slid
		if in.x.size() == 0 || in.y.size() == 0 {
			s.a.mark(in.x)
			s.b.mark(in.y)
			return
		}
		t := s.middle(in, exact)
		s.walk(box{span{in.x.start, t.x}, span{in.y.start, t.y}}, t.before)
		in, exact = box{span{t.x, in.x.end}, span{t.y, in.y.end}}, t.after
	}
}

func (t thinnedText) mark(lines span) {
	for _, at := range t.at[lines.start:lines.end] {
		t.changed[at] = true
	}
}

// slide returns how many lines are equal from a point on. slideBack does the same backwards.
func (s *searcher) slide(x, y int, in box) (n int) {
	for x+n < in.x.end && y+n < in.y.end && s.a.lines[x+n] == s.b.lines[y+n] {
		n++
	}
	return n
}

func (s *searcher) slideBack(x, y int, in box) (n int) {
	for x-n > in.x.start && y-n > in.y.start && s.a.lines[x-n-1] == s.b.lines[y-n-1] {
		n++
	}
	return n
}

// middle finds a point at which to split a box. Unless exact is set, it limits its effort, and returns the best point
// so far.
func (s *searcher) middle(in box, exact bool) splitPoint {
	s.forward.begin(in.x.start, in.y.start)
	s.backward.begin(in.x.end, in.y.end)
	odd := (in.x.size()-in.y.size())%2 != 0 // if so, the paths meet during a forward step
	for step := 1; ; step++ {
		met, longMatch := s.stepForward(in, odd)
		if met != nil {
			return *met
		}
		met, longMatchBack := s.stepBackward(in, !odd)
		if met != nil {
			return *met
		}
		if exact {
			continue
		}
		if (longMatch || longMatchBack) && step > minSteps {
			if t := s.promising(in, step); t != nil {
				return *t
			}
		}
		if step >= s.steps {
			return s.farthest(in)
		}
	}
}

// stepForward advances each forward path by one step. If meet is set, it returns where one meets a backward path.
// longMatch reports whether one had a long slide.
func (s *searcher) stepForward(in box, meet bool) (met *splitPoint, longMatch bool) {
	f, other := &s.forward, &s.backward
	f.widen(in, -1)
	for d := f.high; d >= f.low; d -= 2 {
		x := max(f.at(d-1)+1, f.at(d+1))
		slid := s.slide(x, x-d, in)
		x += slid
		longMatch = longMatch || slid > longSlide
		f.set(d, x)
		if meet && other.low <= d && d <= other.high && other.at(d) <= x {
			return &splitPoint{x, x - d, true, true}, longMatch
		}
	}
	return nil, longMatch
}

// stepBackward is stepForward for the backward paths.
func (s *searcher) stepBackward(in box, meet bool) (met *splitPoint, longMatch bool) {
	f, other := &s.backward, &s.forward
	f.widen(in, math.MaxInt)
	for d := f.high; d >= f.low; d -= 2 {
		x := min(f.at(d-1), f.at(d+1)-1)
		slid := s.slideBack(x, x-d, in)
		x -= slid
		longMatch = longMatch || slid > longSlide
		f.set(d, x)
		if meet && other.low <= d && d <= other.high && x <= other.at(d) {
			return &splitPoint{x, x - d, true, true}, longMatch
		}
	}
	return nil, longMatch
}

// promising returns the end of the best path that has just had a long slide, or nil. Paths are scored by their progress
// minus their distance from the starting diagonal. Forward paths are tried first.
func (s *searcher) promising(in box, step int) (found *splitPoint) {
	best := linesAStep * step
	for d := s.forward.high; d >= s.forward.low; d -= 2 {
		x, y := s.forward.at(d), s.forward.at(d)-d
		if x < in.x.start+longSlide || x >= in.x.end || y < in.y.start+longSlide || y >= in.y.end {
			continue
		}
		come := (x - in.x.start) + (y - in.y.start) - distance(d, in.x.start-in.y.start)
		if come > best && slices.Equal(s.a.lines[x-longSlide:x], s.b.lines[y-longSlide:y]) {
			best, found = come, &splitPoint{x, y, true, false}
		}
	}
	if found != nil {
		return found
	}
	for d := s.backward.high; d >= s.backward.low; d -= 2 {
		x, y := s.backward.at(d), s.backward.at(d)-d
		if x <= in.x.start || x > in.x.end-longSlide || y <= in.y.start || y > in.y.end-longSlide {
			continue
		}
		come := (in.x.end - x) + (in.y.end - y) - distance(d, in.x.end-in.y.end)
		if come > best && slices.Equal(s.a.lines[x:x+longSlide], s.b.lines[y:y+longSlide]) {
			best, found = come, &splitPoint{x, y, false, true}
		}
	}
	return found
}

func distance(a, b int) int { return max(a-b, b-a) }

// farthest returns the end of the path that has advanced farthest from its corner.
func (s *searcher) farthest(in box) splitPoint {
	onward, back := splitPoint{x: -1, before: true}, splitPoint{x: math.MaxInt, after: true}
	most, least := -1, math.MaxInt
	for d := s.forward.high; d >= s.forward.low; d -= 2 {
		x := min(s.forward.at(d), in.x.end, in.y.end+d)
		if y := x - d; x+y > most {
			most, onward.x, onward.y = x+y, x, y
		}
	}
	for d := s.backward.high; d >= s.backward.low; d -= 2 {
		x := max(s.backward.at(d), in.x.start, in.y.start+d)
		if y := x - d; x+y < least {
			least, back.x, back.y = x+y, x, y
		}
	}
	if in.x.end+in.y.end-least < most-in.x.start-in.y.start {
		return onward
	}
	return back
}

// A front holds the paths from one corner: the end point on every second diagonal of a range.
type front struct {
	ends      []int // x, by diagonal
	zero      int   // where diagonal 0 is in ends
	low, high int
}

func (f *front) at(diagonal int) int { return f.ends[f.zero+diagonal] }
func (f *front) set(diagonal, x int) { f.ends[f.zero+diagonal] = x }
func (f *front) begin(x, y int)      { f.low, f.high = x-y, x-y; f.set(x-y, x) }
func (f *front) widen(in box, beyond int) {
	if f.low > in.x.start-in.y.end {
		f.low--
		f.set(f.low-1, beyond)
	} else {
		f.low++ // at the edge of the box, this step uses the diagonals between the previous ones
	}
	if f.high < in.x.end-in.y.start {
		f.high++
		f.set(f.high+1, beyond)
	} else {
		f.high--
	}
}

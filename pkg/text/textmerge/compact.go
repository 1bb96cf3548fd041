package textmerge

// compact shifts the runs of changed lines in a text. A run can often be placed in several ways: inserting "c b" before
// "c" is the same as inserting "b c" after it. own and other are the gaps of this text and the other one. Each run
// moves down as far as possible, so that separate runs merge. It then moves back up to the nearest gap that it passed
// in which the other text has changes too, so that replaced lines are next to their replacement.
func compact(lines []line, own, other []int) {
	start := 0
	for at := 0; at < len(own); at++ {
		if own[at] > 0 {
			r := run{lines, own, at, start, own[at]}
			r.settle(other)
			at, start = r.gap, r.start
		}
		start += own[at] + 1
	}
}

// A run is the changed lines in one gap. While it moves, its count is removed from gaps.
type run struct {
	lines []line
	gaps  []int
	gap   int // the gap that it is in
	start int // its first line
	size  int
}

// settle moves the run to its final position.
func (r *run) settle(other []int) {
	r.gaps[r.gap] = 0
	top := r.gap
	for before := -1; before != r.size; { // merging with another run may let it move further
		before = r.size
		for r.up() {
		}
		top = r.gap
		for r.down() {
		}
	}
	for at := r.gap; at >= top; at-- {
		if other[at] > 0 {
			r.start -= r.gap - at
			r.gap = at
			break
		}
	}
	r.gaps[r.gap] = r.size
}

// up moves the run up by one line if possible, and merges it with a run that it meets.
func (r *run) up() bool {
	if r.gap == 0 || r.lines[r.start-1] != r.lines[r.start+r.size-1] {
		return false
	}
	r.gap--
	met := r.gaps[r.gap]
	r.gaps[r.gap] = 0
	r.start, r.size = r.start-1-met, r.size+met
	return true
}

// down is up in the other direction.
func (r *run) down() bool {
	if r.gap == len(r.gaps)-1 || r.lines[r.start] != r.lines[r.start+r.size] {
		return false
	}
	r.gap++
	r.start, r.size = r.start+1, r.size+r.gaps[r.gap]
	r.gaps[r.gap] = 0
	return true
}

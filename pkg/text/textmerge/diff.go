package textmerge

// diff returns the edits that turn a into b, in order. There is a common line between any two of them.
func (n numbering) diff(a, b text) []edit {
	first := 0
	for first < min(len(a.lines), len(b.lines)) && a.lines[first] == b.lines[first] {
		first++
	}
	last := 0
	for last < min(len(a.lines), len(b.lines))-first && a.lines[len(a.lines)-1-last] == b.lines[len(b.lines)-1-last] {
		last++
	}
	left := thinned(a.lines, n.count(b.lines), span{first, len(a.lines) - last})
	right := thinned(b.lines, n.count(a.lines), span{first, len(b.lines) - last})
	search(left, right)
	x, y := gaps(left.changed), gaps(right.changed)
	compact(a.lines, x, y)
	compact(b.lines, y, x)
	return edits(x, y)
}

// count returns how often each line occurs in lines.
func (n numbering) count(lines []line) []int32 {
	counts := make([]int32, len(n))
	for _, l := range lines {
		counts[l]++
	}
	return counts
}

// gaps returns the number of changed lines before each unchanged line, and after the last. Both texts have the same
// number of gaps, because the unchanged lines are those that they share.
func gaps(changed []bool) []int {
	sizes := []int{0}
	for _, c := range changed {
		if c {
			sizes[len(sizes)-1]++
		} else {
			sizes = append(sizes, 0)
		}
	}
	return sizes
}

// edits converts the gaps of two texts into edits.
func edits(a, b []int) []edit {
	var out []edit
	x, y := 0, 0 // the lines at which the gap begins
	for i := range a {
		if a[i] > 0 || b[i] > 0 {
			out = append(out, edit{span{x, x + a[i]}, span{y, y + b[i]}})
		}
		x, y = x+a[i]+1, y+b[i]+1
	}
	return out
}

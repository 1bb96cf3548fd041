package textmerge

// thinnedText is one of two compared texts, without the lines that would only slow down the search for common lines.
type thinnedText struct {
	lines   []line // the remaining lines
	at      []int  // the index of each in the full text
	changed []bool // for each line of the full text, whether it counts as absent from the other
}

// A role classifies a line by how often the other text has it.
type role uint8

const (
	alien  role = iota // never, so it is certainly changed
	usual              // a few times
	common             // so often that a match means little
)

const (
	mostUsual = 1024 // upper limit of the occurrences of a usual line
	farthest  = 100  // lines that are examined on each side of a common one
	fewAliens = 3    // ratio of alien to common lines above which a common one is discarded
)

// thinned discards the lines that the other text does not have, and common lines that are surrounded by them. It
// examines only the span within, since the rest is a prefix and suffix that both texts share. counts says how often the
// other text has each line.
func thinned(lines []line, counts []int32, within span) thinnedText {
	limit := min(bogusRoot(len(lines)), mostUsual)
	roles := make([]role, within.size())
	for i, l := range lines[within.start:within.end] {
		switch n := int(counts[l]); {
		case n >= limit && n > 0:
			roles[i] = common
		case n > 0:
			roles[i] = usual
		}
	}
	t := thinnedText{changed: make([]bool, len(lines))}
	for i, r := range roles {
		at := within.start + i
		if r == alien || (r == common && amongAliens(roles, i)) {
			t.changed[at] = true
			continue
		}
		t.lines, t.at = append(t.lines, lines[at]), append(t.at, at)
	}
	return t
}

// amongAliens reports whether the common line i has mostly aliens on both sides, up to the nearest usual line.
func amongAliens(roles []role, i int) bool {
	aliens, commons := 0, 0
	for _, step := range []int{-1, 1} {
		found := 0
		for n := 1; n <= farthest; n++ {
			at := i + step*n
			if at < 0 || at >= len(roles) || roles[at] == usual {
				break
			}
			if roles[at] == alien {
				found++
			} else {
				commons++
			}
		}
		if found == 0 {
			return false
		}
		aliens += found
	}
	return aliens > fewAliens*(commons+2) // the line itself counts for either side
}

// bogusRoot returns a power of two near the square root of n.
func bogusRoot(n int) int {
	root := 1
	for ; n > 0; n >>= 2 {
		root <<= 1
	}
	return root
}

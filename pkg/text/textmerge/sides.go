package textmerge

import "cmp"

// A Part is a section of two texts, for a person who merges them by hand.
type Part struct {
	Mine, Theirs []byte // equal in an unchanged part
	// ByMine and ByTheirs say which side has changed the part. If only one has, a merge takes that side's lines.
	ByMine, ByTheirs bool
}

// Sides aligns two texts. Concatenating one side of the parts gives that text. If base is nil, every difference counts
// as changed by both sides. It fails with ErrBinary or ErrTooLarge.
func Sides(base, mine, theirs []byte) ([]Part, error) {
	if err := cmp.Or(Check(base), Check(mine), Check(theirs)); err != nil {
		return nil, err
	}
	n := make(numbering)
	b, m, t := n.split(base), n.split(mine), n.split(theirs)
	var regions []region
	if base != nil {
		regions = join(m, t, len(b.lines), n.diff(b, m), n.diff(b, t))
	} else {
		for _, e := range n.diff(m, t) {
			regions = append(regions, region{both, e.base, e.text})
		}
	}
	var parts []Part
	x, y := 0, 0
	add := func(r region, byMine, byTheirs bool) {
		if r.mine.size() > 0 || r.theirs.size() > 0 {
			parts = append(parts, Part{m.bytes(r.mine.start, r.mine.end), t.bytes(r.theirs.start, r.theirs.end), byMine, byTheirs})
		}
	}
	for _, r := range regions {
		add(region{both, span{x, r.mine.start}, span{y, r.theirs.start}}, false, false)
		differ := !m.equal(r.mine, t, r.theirs)
		add(r, differ && r.by != theirsOnly, differ && r.by != mineOnly)
		x, y = r.mine.end, r.theirs.end
	}
	add(region{both, span{x, len(m.lines)}, span{y, len(t.lines)}}, false, false)
	return parts, nil
}

package textmerge

// An edit is one place at which a text differs from its base: the lines of the span base have become those of text.
type edit struct{ base, text span }

// to maps a line of the base at or before the edit to the edited text.
func (e edit) to(line int) int { return e.text.start - e.base.start + line }

// beyond maps a line of the base at or after the edit to the edited text.
func (e edit) beyond(line int) int { return e.text.end - e.base.end + line }

// side says which side has changed a region.
type side int

const (
	mineOnly side = iota
	theirsOnly
	both
)

// A region is a place where one or both sides differ from the base, with its span on each side.
type region struct {
	by           side
	mine, theirs span
}

// join combines the edits of both sides, each sorted by position in the base, into regions, in order. An identical
// change on both sides is not a region. Adjacent edits become one region changed by both, because their order is
// ambiguous.
func join(mine, theirs text, lines int, ours, others []edit) []region {
	var all regions
	end := edit{base: span{lines, lines}} // a sentinel edit after the last line, which touches no other
	for len(ours) > 0 || len(others) > 0 {
		a, b := end, end
		a.text, b.text = span{len(mine.lines), len(mine.lines)}, span{len(theirs.lines), len(theirs.lines)}
		if len(ours) > 0 {
			a = ours[0]
		}
		if len(others) > 0 {
			b = others[0]
		}
		switch {
		case len(others) == 0, len(ours) > 0 && a.base.end < b.base.start:
			all.add(region{mineOnly, a.text, span{b.to(a.base.start), b.to(a.base.end)}})
			ours = ours[1:]
			continue
		case len(ours) == 0, b.base.end < a.base.start:
			all.add(region{theirsOnly, span{a.to(b.base.start), a.to(b.base.end)}, b.text})
			others = others[1:]
			continue
		case a.base != b.base || !mine.equal(a.text, theirs, b.text):
			common := span{min(a.base.start, b.base.start), max(a.base.end, b.base.end)}
			all.add(region{
				both, span{a.to(common.start), a.beyond(common.end)}, span{b.to(common.start), b.beyond(common.end)},
			})
		}
		if a.base.end <= b.base.end {
			ours = ours[1:]
		}
		if b.base.end <= a.base.end {
			others = others[1:]
		}
	}
	return all
}

type regions []region

// add appends a region, or merges it into the last one if they touch on either side.
func (rs *regions) add(r region) {
	if len(*rs) > 0 {
		last := &(*rs)[len(*rs)-1]
		if r.mine.start <= last.mine.end || r.theirs.start <= last.theirs.end {
			if last.by != r.by {
				last.by = both
			}
			last.mine.end, last.theirs.end = r.mine.end, r.theirs.end
			return
		}
	}
	*rs = append(*rs, r)
}

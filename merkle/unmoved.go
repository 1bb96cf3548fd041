package merkle

// Unmoved returns the spans in which l has the same blocks as old, at the same offsets. They are sorted and not
// adjacent.
func (l BlockList) Unmoved(old BlockList) (spans []Span) {
	var at, oldAt int64
	for _, b := range l {
		for len(old) > 0 && oldAt < at {
			oldAt, old = oldAt+int64(old[0].Size), old[1:]
		}
		end := at + int64(b.Size)
		switch last := len(spans) - 1; {
		case len(old) == 0 || oldAt != at || old[0] != b:
		case last >= 0 && spans[last].End == at:
			spans[last].End = end
		default:
			spans = append(spans, Span{at, end})
		}
		at = end
	}
	return spans
}

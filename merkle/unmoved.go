package merkle

// Unmoved returns the parts of a file in which the list has the blocks of old, at the same offsets. They are in order,
// and no two touch.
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

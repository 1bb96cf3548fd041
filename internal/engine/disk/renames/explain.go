package renames

// A stat can be ahead of the watcher's events. So an inode that has left its path is unexplained until all events up to
// that moment are handled: one of them may show it under another name.

// A Sequence orders the times at which inodes were found gone.
type Sequence uint64

// Unexplained reports whether an inode has left its path, and events may yet show where it has gone.
func (m *Matcher) Unexplained(inode uint64) bool {
	return m.HasLeft(inode) && m.left[inode].missed > m.explained
}

// LastUnexplained returns the moment of the latest such inode, if there is one.
func (m *Matcher) LastUnexplained() (last Sequence, ok bool) {
	if m.last == m.explained {
		return 0, false
	}
	for _, o := range m.left {
		last = max(last, o.missed)
	}
	return last, last > m.explained
}

// Explain notes that all events are handled up to the moment at which an inode has left its path.
func (m *Matcher) Explain(inode uint64) {
	if o := m.left[inode]; o != nil {
		o.missed = 0
	}
}

// ExplainUpTo is Explain for all inodes up to a moment.
func (m *Matcher) ExplainUpTo(upTo Sequence) { m.explained = max(m.explained, upTo) }

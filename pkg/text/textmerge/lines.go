package textmerge

import (
	"bytes"
	"slices"
)

// A line is the number of a distinct line. The line ending is included, so a last line without a newline differs from
// the same line with one.
type line int32

// A numbering gives each different line a number.
type numbering map[string]line

// A text is a file's bytes, split into lines.
type text struct {
	all   []byte
	lines []line
	ends  []int // where each line ends in all
}

func (n numbering) split(all []byte) text {
	count := bytes.Count(all, []byte{'\n'}) + 1
	t := text{all: all, lines: make([]line, 0, count), ends: make([]int, 0, count)}
	end := 0
	for l := range bytes.Lines(all) {
		number, known := n[string(l)]
		if !known {
			number = line(len(n))
			n[string(l)] = number
		}
		end += len(l)
		t.lines, t.ends = append(t.lines, number), append(t.ends, end)
	}
	return t
}

// bytes returns the lines from start up to, but not including, end.
func (t text) bytes(start, end int) []byte { return t.all[t.offset(start):t.offset(end)] }

// offset returns where in the bytes a line begins.
func (t text) offset(line int) int {
	if line == 0 {
		return 0
	}
	return t.ends[line-1]
}

// equal reports whether the lines s of t are the lines r of u.
func (t text) equal(s span, u text, r span) bool {
	return slices.Equal(t.lines[s.start:s.end], u.lines[r.start:r.end])
}

// A span is a half-open range of lines.
type span struct{ start, end int }

func (s span) size() int { return s.end - s.start }

// Package textmerge does three-way merges of text. It finds the lines that each side has changed in their common base,
// and combines the changes unless they touch. It also writes unified diffs. It is pure: bytes in, bytes out.
//
// The output equals that of "git merge-file -p" byte for byte, and Merge reports a conflict where git does. So it
// follows git's default steps: discard lines that cannot match (thin.go); find the fewest changed lines with Eugene
// Myers's "An O(ND) Difference Algorithm and Its Variations" (1986), with limits on the effort (myers.go); and shift
// the changes to line up with the other side's (compact.go). merge_test.go compares it with git on thousands of texts.
package textmerge

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
)

// Size limits of a text. At these limits, merging texts that have nothing in common takes a second or two of CPU time,
// and some tens of megabytes.
const (
	MaxBytes = 4 << 20
	maxLines = 100_000
)

// Why texts are not merged. The errors of this package wrap one of these.
var (
	// ErrConflict means that both sides have changed the same or adjacent lines in different ways.
	ErrConflict = errors.New("both sides change the same lines")
	// ErrBinary means that a text contains a NUL byte.
	ErrBinary = errors.New("it is not a text file")
	// ErrTooLarge means that a text exceeds MaxBytes or maxLines.
	ErrTooLarge = errors.New("it is too large to be compared")
)

// Check returns ErrBinary or ErrTooLarge if text cannot be compared, and otherwise nil.
func Check(text []byte) error {
	switch {
	case len(text) > MaxBytes:
		return fmt.Errorf("%w: %d bytes, the limit is %d", ErrTooLarge, len(text), MaxBytes)
	case bytes.IndexByte(text, 0) >= 0:
		return fmt.Errorf("%w: it has a NUL byte", ErrBinary)
	case bytes.Count(text, []byte{'\n'}) >= maxLines:
		return fmt.Errorf("%w: it has more than %d lines", ErrTooLarge, maxLines-1)
	}
	return nil
}

// Merge returns the text with the changes that lead from base to mine, and those from base to theirs. A line that both
// have changed in the same way counts once. It fails with ErrConflict, ErrBinary or ErrTooLarge. Swapping the sides
// gives the same result. The result may alias an argument.
func Merge(base, mine, theirs []byte) ([]byte, error) {
	if err := cmp.Or(Check(base), Check(mine), Check(theirs)); err != nil {
		return nil, err
	}
	switch {
	case bytes.Equal(mine, theirs), bytes.Equal(base, theirs):
		return mine, nil
	case bytes.Equal(base, mine):
		return theirs, nil
	}
	n := make(numbering)
	b, m, t := n.split(base), n.split(mine), n.split(theirs)
	regions := join(m, t, len(b.lines), n.diff(b, m), n.diff(b, t))
	var out bytes.Buffer
	out.Grow(max(len(mine), len(theirs)))
	at := 0 // mine has been written up to this line
	for _, r := range regions {
		switch {
		case r.by == both && !sameLines(r, m, t):
			return nil, ErrConflict
		case r.by == theirsOnly:
			out.Write(m.bytes(at, r.mine.start))
			out.Write(t.bytes(r.theirs.start, r.theirs.end))
			at = r.mine.end
		}
	}
	out.Write(m.bytes(at, len(m.lines)))
	return out.Bytes(), nil
}

// sameLines reports whether both sides have the same lines in a region that both have changed. An empty region does not
// count, since it has nothing to compare.
func sameLines(r region, mine, theirs text) bool {
	return r.mine.size() > 0 && mine.equal(r.mine, theirs, r.theirs)
}

package textmerge

import (
	"bytes"
	"fmt"
	"strings"
)

// contextLines is the number of context lines before and after a change.
const contextLines = 3

// Unified returns the difference between from and to, as "diff -u" writes it and patch(1) reads it, with the names in
// its header. It returns nothing if they are equal. It fails with ErrBinary or ErrTooLarge.
func Unified(fromName string, from []byte, toName string, to []byte) ([]byte, error) {
	if bytes.Equal(from, to) {
		return nil, nil
	}
	for _, side := range []struct {
		name string
		text []byte
	}{{fromName, from}, {toName, to}} {
		if err := Check(side.text); err != nil {
			return nil, fmt.Errorf("compare %s: %w", side.name, err)
		}
	}
	n := make(numbering)
	a, b := n.split(from), n.split(to)
	var out bytes.Buffer
	fmt.Fprintf(&out, "--- %s\n+++ %s\n", headName(fromName), headName(toName))
	for edits := n.diff(a, b); len(edits) > 0; {
		near := 1
		for near < len(edits) && edits[near].base.start-edits[near-1].base.end <= 2*contextLines {
			near++
		}
		writeHunk(&out, a, b, edits[:near])
		edits = edits[near:]
	}
	return out.Bytes(), nil
}

// writeHunk writes edits with the lines between them, and the context around them.
func writeHunk(out *bytes.Buffer, a, b text, edits []edit) {
	first, last := edits[0], edits[len(edits)-1]
	before := min(contextLines, first.base.start)
	behind := min(contextLines, len(a.lines)-last.base.end)
	fmt.Fprintf(out, "@@ -%s +%s @@\n", hunkRange(span{first.base.start - before, last.base.end + behind}),
		hunkRange(span{first.text.start - before, last.text.end + behind}))
	at := first.base.start - before
	for _, e := range edits {
		writeLines(out, ' ', a, span{at, e.base.start})
		writeLines(out, '-', a, e.base)
		writeLines(out, '+', b, e.text)
		at = e.base.end
	}
	writeLines(out, ' ', a, span{at, at + behind})
}

// hunkRange formats a hunk's range: its first line, counted from 1, and its length. An empty range names the line
// before.
func hunkRange(lines span) string {
	switch lines.size() {
	case 0:
		return fmt.Sprintf("%d,0", lines.start)
	case 1:
		return fmt.Sprint(lines.start + 1)
	}
	return fmt.Sprintf("%d,%d", lines.start+1, lines.size())
}

func writeLines(out *bytes.Buffer, mark byte, t text, lines span) {
	for at := lines.start; at < lines.end; at++ {
		l := t.bytes(at, at+1)
		out.WriteByte(mark)
		out.Write(l)
		if !bytes.HasSuffix(l, []byte{'\n'}) {
			out.WriteString("\n\\ No newline at end of file\n")
		}
	}
}

// headName formats a name for a diff header: quoted as in C if necessary, or followed by a tab if it contains a space.
func headName(name string) string {
	var b strings.Builder
	for i := range len(name) {
		switch c := name[i]; {
		case c == '"', c == '\\':
			b.WriteByte('\\')
			b.WriteByte(c)
		case c < ' ', c == 0x7f:
			fmt.Fprintf(&b, "\\%03o", c)
		default:
			b.WriteByte(c)
		}
	}
	switch {
	case b.Len() > len(name):
		return `"` + b.String() + `"`
	case strings.Contains(name, " "):
		return name + "\t"
	}
	return name
}

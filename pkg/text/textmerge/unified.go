package textmerge

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/aymanbagabas/go-udiff"
)

// maxEdits bounds the time of the library, which reads the text from its start for each edit.
const maxEdits = 2000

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
	diff, err := udiff.ToUnified(headName(fromName), headName(toName), string(from), byteEdits(from, to), udiff.DefaultContextLines)
	return []byte(diff), err
}

// byteEdits returns the edits that a merge would find. The library's own search gives up after a hundred changed lines,
// and then replaces all the rest. Here only what follows maxEdits is replaced as a whole.
func byteEdits(from, to []byte) (out []udiff.Edit) {
	n := make(numbering)
	a, b := n.split(from), n.split(to)
	edits := n.diff(a, b)
	if len(edits) > maxEdits {
		last := edits[len(edits)-1]
		edits = edits[:maxEdits]
		edits[maxEdits-1].base.end, edits[maxEdits-1].text.end = last.base.end, last.text.end
	}
	for _, e := range edits {
		out = append(out, udiff.Edit{Start: a.offset(e.base.start), End: a.offset(e.base.end), New: string(b.bytes(e.text.start, e.text.end))})
	}
	return out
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

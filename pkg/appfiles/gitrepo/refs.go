package gitrepo

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"
)

// A Tip is a ref with the object that it names.
type Tip struct{ Ref, ID string }

// Text returns the content of the loose ref.
func (t Tip) Text() []byte { return []byte(t.ID + "\n") }

// ParseRef parses a loose ref or HEAD. It returns an object's ID, or the name of another ref, or neither.
func ParseRef(data []byte) (id, ref string) {
	text := strings.TrimSpace(string(data))
	if name, ok := strings.CutPrefix(text, "ref: "); ok && isRefName(name) {
		return "", name
	}
	if isID(text) {
		return text, ""
	}
	return "", ""
}

// isRefName reports whether name is safe as the path of a loose ref.
func isRefName(name string) bool {
	forbidden := func(r rune) bool { return r <= ' ' || r == 0x7f }
	return strings.HasPrefix(name, "refs/") && !strings.ContainsFunc(name, forbidden) &&
		!strings.Contains(name, "/.") && !strings.Contains(name+"/", "//")
}

// Packed is the content of a packed-refs file. The zero value has no refs.
type Packed struct {
	header string
	refs   map[string]packedRef
}

type packedRef struct {
	id     string
	peeled string // the commit of an annotated tag, or ""
}

// ParsePacked parses a packed-refs file. ok is false if it is malformed.
func ParsePacked(data []byte) (p Packed, ok bool) {
	p.refs = make(map[string]packedRef)
	last := ""
	for line := range strings.Lines(string(data)) {
		text, whole := strings.CutSuffix(line, "\n")
		id, name, _ := strings.Cut(text, " ")
		switch {
		case !whole:
			return Packed{}, false
		case id == "#" && last == "":
			p.header = line
		case strings.HasPrefix(text, "^") && isID(text[1:]) && last != "":
			p.refs[last] = packedRef{p.refs[last].id, text[1:]}
		case isID(id) && isRefName(name):
			p.refs[name], last = packedRef{id: id}, name
		default:
			return Packed{}, false
		}
	}
	return p, true
}

// ID returns the object that a ref names, or "".
func (p Packed) ID(ref string) string { return p.refs[ref].id }

// Text returns the file.
func (p Packed) Text() []byte {
	b := bytes.NewBufferString(p.header)
	for _, name := range slices.Sorted(maps.Keys(p.refs)) {
		r := p.refs[name]
		b.WriteString(r.id + " " + name + "\n")
		if r.peeled != "" {
			b.WriteString("^" + r.peeled + "\n")
		}
	}
	return b.Bytes()
}

// ChangedSince returns the refs that old lacks or has with another object, sorted. It leaves out remote refs.
func (p Packed) ChangedSince(old Packed) (tips []Tip) {
	for name, r := range p.refs {
		if r.id != old.ID(name) && roleOf(name) == Ref {
			tips = append(tips, Tip{name, r.id})
		}
	}
	slices.SortFunc(tips, func(a, b Tip) int { return cmp.Compare(a.Ref, b.Ref) })
	return tips
}

// MergePacked merges two packed-refs files ref by ref. base is their common ancestor, or has no refs if that is
// unknown. precedes reports whether a ref is known to have moved on from old to the object next. If both sides have
// moved a ref, named keeps it, and the tip of other is returned in displaced.
func MergePacked(base, named, other Packed, precedes func(old Tip, next string) bool) (merged Packed, displaced []Tip) {
	merged.refs = make(map[string]packedRef)
	if named.header == other.header { // else git assumes nothing about the order and the tags
		merged.header = named.header
	}
	for name, r := range named.refs {
		if deleted := other.ID(name) == "" && r.id == base.ID(name); !deleted {
			merged.refs[name] = r
		}
	}
	for _, name := range slices.Sorted(maps.Keys(other.refs)) {
		ours, theirs := Tip{name, named.ID(name)}, Tip{name, other.ID(name)}
		switch {
		case theirs == ours, theirs.ID == base.ID(name):
		case ours.ID == "", ours.ID == base.ID(name), precedes(ours, theirs.ID):
			merged.refs[name] = other.refs[name]
		case roleOf(name) == Ref && !precedes(theirs, ours.ID):
			displaced = append(displaced, theirs)
		}
	}
	return merged, displaced
}

// parseLog returns the objects that a reflog's ref has named, oldest first. It skips malformed lines.
func parseLog(data []byte) (ids []string) {
	for line := range strings.Lines(string(data)) {
		if fields := strings.SplitN(line, " ", 3); len(fields) == 3 && isID(fields[1]) {
			ids = append(ids, fields[1])
		}
	}
	return ids
}

// Precedes reports whether a reflog shows that its ref has moved on from the object old, and ended at next. Each entry
// has to start where an earlier one ended: a sync can replace the ref between two of them.
func Precedes(log []byte, old, next string) bool {
	if ids := parseLog(log); len(ids) == 0 || ids[len(ids)-1] != next {
		return false
	}
	at := next
	for _, line := range slices.Backward(strings.Split(string(log), "\n")) {
		if from, rest, _ := strings.Cut(line, " "); at != old && strings.HasPrefix(rest, at+" ") {
			at = from
		}
	}
	return at == old
}

// RefFor returns the name of a ref under which a discarded version of f keeps its commits, or "" if it has none. data
// is the content of that version. The name is still to be made unique.
func RefFor(f File, data []byte) string {
	id, _ := ParseRef(data)
	switch {
	case f.Role == Head && id != "":
		return "refs/heads/detached"
	case f.WorkTree != "":
	case f.Role == Ref, f.Name == LogName(StashName): // all but the last stash are only in the reflog
		return f.Name
	}
	return ""
}

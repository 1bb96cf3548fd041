package ignore

import "strings"

// A glob is a pattern compiled to a list of steps. It matches either names or whole paths. Only "**" matches a slash.
type glob struct {
	steps []step
	least int // the shortest text that can match, in bytes
}

// A step is one part of a pattern.
type step struct {
	kind  stepKind
	text  string // of a literal
	class *class // of a set
}

type stepKind uint8

const (
	literal stepKind = iota
	anyByte          // "?": any byte but a slash
	set              // "[...]": a byte of a class, never a slash
	star             // "*": any bytes but slashes
	deep             // "**" as a whole path element: any bytes
	dirs             // "**/": nothing, or any bytes up to and including a slash
)

// compile compiles a pattern for whole paths or for names. It returns false if the pattern can match nothing: it has an
// unterminated escape or set, or an unknown class.
func compile(text string, paths bool) (*glob, bool) {
	g := &glob{}
	for i := 0; i < len(text); {
		switch text[i] {
		case '*':
			i = g.stars(text, i, paths)
		case '?':
			g.steps = append(g.steps, step{kind: anyByte})
			g.least++
			i++
		case '[':
			c, next, ok := parseClass(text, i)
			if !ok {
				return nil, false
			}
			g.steps = append(g.steps, step{kind: set, class: c})
			g.least++
			i = next
		default:
			plain, next, ok := literalAt(text, i)
			if !ok {
				return nil, false
			}
			g.steps = append(g.steps, step{kind: literal, text: plain})
			g.least += len(plain)
			i = next
		}
	}
	return g, true
}

// literalAt returns the text from text[i] to the next wildcard without its escapes, and the index after it. ok is false
// if it ends in an unterminated escape.
func literalAt(text string, i int) (plain string, next int, ok bool) {
	var b strings.Builder
	for ; i < len(text) && text[i] != '*' && text[i] != '?' && text[i] != '['; i++ {
		if text[i] == '\\' {
			if i++; i == len(text) {
				return "", 0, false
			}
		}
		b.WriteByte(text[i])
	}
	return b.String(), i, true
}

// stars adds the step for a run of asterisks at text[i], and returns the index after it.
func (g *glob) stars(text string, i int, paths bool) int {
	rest := strings.TrimLeft(text[i:], "*")
	end := len(text) - len(rest)
	alone := paths && end-i > 1 && (i == 0 || text[i-1] == '/')
	kind := star
	switch {
	case alone && strings.HasPrefix(rest, "/"):
		kind = dirs
		end++
	case alone && (rest == "" || strings.HasPrefix(rest, `\/`)):
		kind = deep
	}
	if n := len(g.steps); kind != dirs || n == 0 || g.steps[n-1].kind != dirs { // "**/**/" is "**/"
		g.steps = append(g.steps, step{kind: kind})
	}
	return end
}

// match reports whether all of s matches. It backtracks only to the last "*" and the last "**". Whatever an earlier one
// could match by growing, the later one can too, except across a slash, which the earlier "*" could not cross either.
// So the work is bounded by the product of the two lengths.
func (g *glob) match(s string) bool {
	if len(s) < g.least {
		return false
	}
	p, i := 0, 0
	lastStar, starEnd := -1, 0 // end of the text that the last "*" matches
	lastDeep, deepEnd := -1, 0
	for {
		if p == len(g.steps) && i == len(s) {
			return true
		}
		if p < len(g.steps) {
			switch t := &g.steps[p]; t.kind {
			case star:
				if p == len(g.steps)-1 && strings.IndexByte(s[i:], '/') < 0 {
					return true
				}
				lastStar, starEnd = p, i
				p++
				continue
			case deep, dirs:
				if t.kind == deep && p == len(g.steps)-1 {
					return true
				}
				lastStar, lastDeep, deepEnd = -1, p, i
				p++
				continue
			default:
				if n := t.length(s[i:]); n > 0 {
					i += n
					p++
					continue
				}
			}
		}
		switch {
		case lastStar >= 0 && starEnd < len(s) && s[starEnd] != '/':
			starEnd++
			p, i = lastStar+1, starEnd
		case lastDeep >= 0 && g.lengthen(lastDeep, s, &deepEnd):
			lastStar = -1
			p, i = lastDeep+1, deepEnd
		default:
			return false
		}
	}
}

// length returns how many bytes at the start of s a fixed-length step matches, or 0 if it does not match.
func (t *step) length(s string) int {
	switch {
	case t.kind == literal:
		if strings.HasPrefix(s, t.text) {
			return len(t.text)
		}
	case s == "" || s[0] == '/':
	case t.kind == anyByte, t.class.has(s[0]):
		return 1
	}
	return 0
}

// lengthen extends the match of a "**" to its next possible end. It returns false if there is none.
func (g *glob) lengthen(p int, s string, end *int) bool {
	if *end >= len(s) {
		return false
	}
	if g.steps[p].kind == deep {
		*end++
		return true
	}
	slash := strings.IndexByte(s[*end:], '/')
	*end += slash + 1
	return slash >= 0
}

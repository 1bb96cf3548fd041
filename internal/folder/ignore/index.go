package ignore

import (
	"iter"
	"math/bits"
	"slices"
)

// minIndexed is the number of rules from which an index is faster than trying each rule.
const minIndexed = 24

// An index finds the few rules of a large file that may match a name, or a path. It only selects candidates, and
// rule.matches still decides.
//
// A rule without wildcards is stored under its text. Any other rule is stored under a gram that occurs in every text
// that it matches: the one that the fewest other rules have. A lookup tries each gram of the text, so its cost depends
// on the length of the text, and not on the number of rules.
//
// All lists hold positions in File.rules, in descending order.
type index struct {
	exact  map[string][]int32
	byGram map[gram][]int32
	others []int32 // rules without a literal character

	widths uint8    // bit n-1 is set if byGram has a gram of n bytes
	filter []uint64 // one bit for the hash of each gram in byGram; the length is a power of two
}

// A gram is up to maxGram consecutive bytes of a text, the last in the lowest bits. The text counts as having a slash
// at both ends, so a gram also tells a prefix or a suffix from the middle. Each byte has caseBit set: so "[Jj]" is as
// good as a literal, and no byte is 0.
type gram uint64

const (
	maxGram = 8
	caseBit = 'a' - 'A'
)

// push appends a byte, and drops the first if g is full.
func (g gram) push(b byte) gram { return g<<8 | gram(b|caseBit) }

// width returns the number of bytes in g.
func (g gram) width() int { return (bits.Len64(uint64(g)) + 7) / 8 }

// newIndex indexes the rules that match names if base is set, and otherwise those that match paths.
func newIndex(rules []rule, base bool) *index {
	x := &index{exact: make(map[string][]int32), byGram: make(map[gram][]int32)}
	counts := make(map[gram]int32)
	for i := range rules {
		if r := &rules[i]; r.base == base && !r.exact {
			for g := range r.grams() {
				counts[g]++
			}
		}
	}
	for i := int32(len(rules)) - 1; i >= 0; i-- {
		switch r := &rules[i]; {
		case r.base != base:
		case r.exact:
			x.exact[r.prefix] = append(x.exact[r.prefix], i)
		default:
			if g := r.rarestGram(counts); g != 0 {
				x.byGram[g] = append(x.byGram[g], i)
			} else {
				x.others = append(x.others, i)
			}
		}
	}
	x.filter = make([]uint64, 1<<bits.Len(uint(len(x.byGram)/2)))
	for g := range x.byGram {
		word, bit := x.filterBit(g)
		*word |= bit
		x.widths |= 1 << (g.width() - 1)
	}
	return x
}

// filterBit returns the place of g in the filter.
func (x *index) filterBit(g gram) (word *uint64, bit uint64) {
	h := uint64(g) * 0x9e3779b97f4a7c15 // Fibonacci hashing: the high bits depend on all bytes
	return &x.filter[h>>38&uint64(len(x.filter)-1)], 1 << (h >> 58)
}

// candidates calls try with lists that together hold every rule that matches text. It passes no list twice.
func (x *index) candidates(text string, try func([]int32)) {
	try(x.exact[text])
	try(x.others)
	if x.widths == 0 {
		return
	}
	hits := make([]gram, 0, 32)
	last := gram(0).push('/')
	for i := range len(text) + 1 {
		if i < len(text) {
			last = last.push(text[i])
		} else {
			last = last.push('/')
		}
		for widths := x.widths; widths != 0; widths &= widths - 1 {
			g := last & (^gram(0) >> (56 - 8*bits.TrailingZeros8(widths)))
			if word, bit := x.filterBit(g); *word&bit != 0 {
				hits = append(hits, g)
			}
		}
	}
	slices.Sort(hits)
	for _, g := range slices.Compact(hits) {
		try(x.byGram[g])
	}
}

// rarestGram returns the gram of r with the lowest count, and of several the widest. It returns 0 if r has none.
func (r *rule) rarestGram(counts map[gram]int32) (best gram) {
	for g := range r.grams() {
		if best == 0 || counts[g] < counts[best] || counts[g] == counts[best] && g.width() > best.width() {
			best = g
		}
	}
	return best
}

// grams yields grams that occur in every text that r matches: all of full width, and each shorter run of fixed bytes.
func (r *rule) grams() iter.Seq[gram] {
	return func(yield func(gram) bool) {
		var g gram
		for _, b := range append(r.outline(), wildcard) {
			if b != wildcard {
				if g = g.push(b); g.width() == maxGram && !yield(g) {
					return
				}
				continue
			}
			if g != 0 && g != '/' && g.width() < maxGram && !yield(g) { // every text has a slash
				return
			}
			g = 0
		}
	}
}

// wildcard stands for any bytes in an outline. No pattern contains it.
const wildcard = 0

// outline returns the fixed bytes and the wildcards of a rule that is not exact, between two slashes.
func (r *rule) outline() []byte {
	out := append([]byte{'/'}, r.prefix...)
	if r.glob == nil {
		return append(append(append(out, wildcard), r.suffix...), '/')
	}
	for _, s := range r.glob.steps {
		switch s.kind {
		case literal:
			out = append(out, s.text...)
		case set:
			out = append(out, s.class.letter())
		default:
			out = append(out, wildcard)
		}
	}
	return append(out, '/')
}

// letter returns a member of c if all members are equal apart from caseBit, and otherwise wildcard.
func (c *class) letter() byte {
	member := byte(wildcard)
	for i, word := range c {
		for ; word != 0; word &= word - 1 {
			b := byte(i<<6+bits.TrailingZeros64(word)) | caseBit
			if member != wildcard && member != b {
				return wildcard
			}
			member = b
		}
	}
	return member
}

package editors

import (
	"bytes"
	"math/bits"
	"slices"
	"unicode"

	"resonate/pkg/text/textmerge"
)

// This file decides from the three texts alone, so it must allow for programs that have read the synced text.

// editsPrevious reports whether the save lacks the changes of the synced text, and has others instead. A save that only
// takes changes back, or only changes the same lines again, is no such edit. inConflict says that the synced text
// has displaced the previous one, whose author may go on changing the lines in which the two differ.
func (v versions) editsPrevious(inConflict bool) bool {
	if !v.known() || bytes.Equal(v.saved, v.previous) || isGenerated(v.saved) {
		return false
	}
	if v.changeApart() {
		return !bytes.Equal(letters(v.saved), letters(v.synced)) // else a formatter has run
	}
	worded := versions{withWords(v.previous), withWords(v.synced), withWords(v.saved)}
	c := worded.compare()
	editsElsewhere := c.deleted > 0 || c.own > c.dropped || inConflict && c.own > 0
	if !c.missing() || !editsElsewhere || c.taken*missedPerTaken > c.missed {
		return false
	}
	if c.kept > 0 {
		return true
	}
	_, err := textmerge.Merge(v.previous, v.saved, v.synced)
	return err == nil || c.own > 0 && worded.addOtherLines()
}

// isGenerated reports whether the start of a text says that a program has made it, or is that of a compiler's assembly
// output. Such a text lacks a change whenever its source has taken that back.
func isGenerated(text []byte) bool {
	start := text[:min(len(text), 512)]
	has := func(mark string) bool { return bytes.Contains(start, []byte(mark)) }
	return slices.ContainsFunc([]string{"DO NOT EDIT", "@generated", "\t.file\t\"", "\t.section\t__TEXT,"}, has)
}

// missedPerTaken allows for the lines that two authors both add by chance, such as "return nil".
const missedPerTaken = 4

// changeApart reports whether all changes of the save are before or after all those of the synced text, and in another
// word. That also shows edits of one long line, and lines that were only moved.
func (v versions) changeApart() bool {
	theirFrom, theirTo := changedSpan(v.previous, v.synced)
	myFrom, myTo := changedSpan(v.previous, v.saved)
	from, to := min(theirTo, myTo), max(theirFrom, myFrom)
	return from < to && bytes.ContainsAny(v.previous[from:to], " ,\n")
}

// changedSpan returns the part of old that has all differences. If an insertion fits several places, it has them all.
func changedSpan(old, text []byte) (from, to int) {
	shorter, suffix := min(len(old), len(text)), 0
	for from < shorter && old[from] == text[from] {
		from++
	}
	for suffix < shorter && old[len(old)-1-suffix] == text[len(text)-1-suffix] {
		suffix++
	}
	return min(from, shorter-suffix), len(old) - min(suffix, shorter-from)
}

// addOtherLines reports whether the synced text and the save have added unlike lines, as two users do who append to a
// list. It is false if the save has edited the added lines, or has rewritten the passage around them.
func (v versions) addOtherLines() bool {
	previous, saved := lineSet(v.previous), lineSet(v.saved)
	isGone := func(line []byte) bool { return previous[string(line)] && !saved[string(line)] }
	var theirs, mine []byte
	synced := slices.Collect(bytes.Lines(v.synced))
	for i, line := range synced {
		if !previous[string(line)] {
			if slices.ContainsFunc(synced[max(0, i-1):min(i+2, len(synced))], isGone) {
				return false
			}
			theirs = append(theirs, line...)
		}
	}
	for line := range bytes.Lines(v.saved) {
		if !previous[string(line)] {
			mine = append(mine, line...)
		}
	}
	return !areAlike(letters(theirs), letters(mine))
}

// areAlike reports whether half of the shorter text occurs in the longer one. The compared pieces grow with that, so
// that few of them match by chance.
func areAlike(a, b []byte) bool {
	if len(a) > len(b) {
		a, b = b, a
	}
	size, pieces := max(2, bits.Len(uint(len(b)))/2), make(map[string]bool)
	for i := range len(b) - size + 1 {
		pieces[string(b[i:i+size])] = true
	}
	all, found := len(a)-size+1, 0
	for i := range all {
		if pieces[string(a[i:i+size])] {
			found++
		}
	}
	return found > 0 && 2*found >= all
}

func lineSet(text []byte) map[string]bool {
	set := make(map[string]bool)
	for line := range bytes.Lines(text) {
		set[string(line)] = true
	}
	return set
}

func isInWord(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }

// letters returns the letters and digits of a text.
func letters(text []byte) []byte {
	return bytes.Join(bytes.FieldsFunc(text, func(r rune) bool { return !isInWord(r) }), nil)
}

// withWords returns the lines that have a word, each with a plain line feed. Any edit may add a blank line or a brace.
func withWords(text []byte) []byte {
	rest := []byte{}
	for line := range bytes.Lines(text) {
		if bytes.ContainsFunc(line, isInWord) {
			rest = append(append(rest, bytes.TrimRight(line, "\r\n")...), '\n')
		}
	}
	return rest
}

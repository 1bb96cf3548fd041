// Package display formats sizes, times, names, locks and status lines for people. Names and texts that come from a disk
// or a peer pass through Name, Text, ShellWord or ShellPath before they are printed.
package display

import (
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"resonate/pkg/text/humanize"
	"resonate/pkg/text/quote"
)

// Truncate shortens a line to at most width runes.
func Truncate(line string, width int) string {
	runes := []rune(line)
	if len(runes) <= max(width, 0) {
		return line
	}
	if width < 3 {
		return string(runes[:max(width, 0)])
	}
	return string(runes[:width-2]) + ".."
}

// Day is 24 hours, the unit "d" of durations.
const Day = 24 * time.Hour

// Duration formats d as flags accept it, without trailing zero units.
func Duration(d time.Duration) string {
	if d >= Day && d%Day == 0 {
		return fmt.Sprintf("%dd", d/Day)
	}
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = s[:len(s)-2]
	}
	if strings.HasSuffix(s, "h0m") {
		s = s[:len(s)-2]
	}
	return s
}

// Bytes formats a size, such as "3.4 MiB".
func Bytes(n int64) string { return humanize.Bytes(n) }

// Count formats a number with its noun, such as "15,036 files".
func Count[N int | int64 | uint64](n N, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return Number(n) + " " + many
}

// Number formats a non-negative number with commas.
func Number[N int | int64 | uint64](n N) string {
	s := strconv.FormatUint(uint64(n), 10)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// Span formats a length of time in its two largest units.
func Span(d time.Duration) string {
	switch {
	case d < time.Second:
		return fmt.Sprintf("%d ms", max(d.Milliseconds(), 0))
	case d < time.Minute:
		return fmt.Sprintf("%d s", int(d.Seconds()))
	case d < time.Hour:
		return fmt.Sprintf("%d min %d s", int(d.Minutes()), int(d.Seconds())%60)
	case d < Day:
		return fmt.Sprintf("%d h %d min", int(d.Hours()), int(d.Minutes())%60)
	}
	return fmt.Sprintf("%d d %d h", int(d/Day), int(d.Hours())%24)
}

// Name makes a name safe for a terminal. It uses Go's quoting if the name has an unprintable character, a double quote
// or surrounding space, or is empty.
func Name(name string) string {
	plain := name != "" && utf8.ValidString(name) && !strings.ContainsFunc(name, func(r rune) bool {
		return !unicode.IsPrint(r) || r == '"'
	})
	if plain && strings.TrimSpace(name) == name {
		return name
	}
	return strconv.Quote(name)
}

// Text replaces the unprintable characters in a line of untrusted text with spaces.
func Text(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, text)
}

// Lines makes the contents of a text file safe for a terminal. It keeps tabs and line ends, and shows other control
// characters as escapes.
func Lines(text string) string {
	return quote.Escape(strings.ReplaceAll(text, "\r\n", "\n"), func(r rune) bool {
		return r == '\n' || r == '\t' || !unicode.IsControl(r) && !unicode.Is(unicode.Bidi_Control, r)
	})
}

// Hash shortens a hash to the part that people compare.
func Hash(hash string) string { return hash[:min(len(hash), 16)] }

// Package namesearch matches and orders file names as people expect: whatever the case or the accents, and with "2"
// before "10". It does no I/O.
package namesearch

import (
	"bytes"
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// plain has what people type for the characters that Unicode does not decompose.
var plain = map[rune]string{
	'ß': "ss", 'æ': "ae", 'œ': "oe", 'ø': "o", 'ł': "l", 'đ': "d", 'ð': "d", 'ħ': "h", 'ı': "i", 'ς': "σ", '’': "'",
}

// Folded is a text in lower case and without accents.
type Folded []byte

// Fold appends the folded form of a text to out. A search of many names reuses one buffer.
func Fold(out Folded, text string) Folded {
	table := alphabets()
	for _, c := range text {
		switch {
		case c < utf8.RuneSelf:
			out = append(out, table[c][0])
		case int(c) < len(table):
			out = append(out, table[c]...)
		case '\u4e00' <= c && c <= '\u9fff': // Chinese characters have neither
			out = utf8.AppendRune(out, c)
		default:
			out = appendFolded(out, c)
		}
	}
	return out
}

// alphabets has the folded characters up to Arabic. Decomposing each name would take most of a search's time.
var alphabets = sync.OnceValue(func() []string {
	table := make([]string, 0x700)
	for c := range table {
		table[c] = string(appendFolded(nil, rune(c)))
	}
	return table
})

func appendFolded(out []byte, char rune) []byte {
	for _, c := range norm.NFKD.String(string(char)) {
		switch c = unicode.ToLower(c); {
		case unicode.Is(unicode.Mn, c):
		case plain[c] != "":
			out = append(out, plain[c]...)
		default:
			out = utf8.AppendRune(out, c)
		}
	}
	return out
}

// A Query is the words of a search. An empty one matches everything.
type Query [][]byte

// Parse splits a search at spaces and asterisks, so that "*.pdf" works too.
func Parse(search string) Query {
	return bytes.FieldsFunc(Fold(nil, search), func(c rune) bool { return c == '*' || unicode.IsSpace(c) })
}

// Matches reports whether a text contains all words of q.
func (q Query) Matches(text string) bool { return len(q) == 0 || Fold(nil, text).Contains(q) }

// Contains reports whether a name has all words of q.
func (name Folded) Contains(q Query) bool {
	for _, word := range q {
		if !bytes.Contains(name, word) {
			return false
		}
	}
	return true
}

// Key returns a text whose byte order is the natural order of names. Different names can have the same key.
func Key(name string) string { return string(Fold(nil, name).AppendKey(nil)) }

// AppendKey appends the Key of a name.
func (name Folded) AppendKey(key []byte) []byte {
	for i := 0; i < len(name); {
		start := i
		for i < len(name) && '0' <= name[i] && name[i] <= '9' {
			i++
		}
		if i > start { // a number sorts where digits do, and then by its length
			number := bytes.TrimLeft(name[start:i], "0")
			key = append(append(key, '0', byte(len(number))), number...)
			continue
		}
		if name[i] == '.' { // "plan.txt" comes before "plan 2.txt"
			key = append(key, 0)
		} else {
			key = append(key, name[i])
		}
		i++
	}
	return key
}

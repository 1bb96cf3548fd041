package reconcile

import (
	"encoding/hex"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"resonate/merkle"
)

// maxName is the most bytes that a file name may have (NAME_MAX).
const maxName = 255

// conflictTag is part of every conflict copy's name.
const conflictTag = ".conflict-"

// stampLayout formats a stamp in a name, to the second. A dash and the microseconds follow.
const stampLayout = "20060102-150405"

// ConflictPath returns the path of the conflict copy for the loser of a conflict at path: NAME.conflict-NODE-TIME.EXT
// in the same directory. The name depends only on the loser's author and stamp, so all nodes create the same single
// file. Names that would exceed 255 bytes are truncated, and tagged with a hash of the full name.
func ConflictPath(path string, loser *merkle.Entry) string {
	dir, name := merkle.SplitPath(path)
	return merkle.Join(dir, conflictName(name, tagOf(loser.Version.Author.Short(), loser.Version.Stamp)))
}

func conflictName(name, tag string) string {
	base, ext := splitExt(name)
	if over := len(base) + len(tag) + len(ext) - maxName; over > 0 {
		if len(ext) > 16 {
			base, ext = name, ""
		}
		mark := markOf(name)
		base = cut(base, maxName-len(tag)-len(ext)-len(mark)) + mark
	}
	return base + tag + ext
}

// markOf returns the suffix that replaces the truncated part of a name.
func markOf(name string) string {
	whole := merkle.HashBlock([]byte(name))
	return "~" + hex.EncodeToString(whole[:4])
}

// A CopyName is the parsed name of a conflict copy: the inverse of ConflictPath.
type CopyName struct {
	Path  string       // of the original; if Cut is set, that may have a longer name: see Of
	Cut   bool         // the name looks truncated
	Node  string       // the author's ID, as returned by NodeID.Short
	Stamp merkle.Stamp // the author's

	copy string
}

// ParseCopy parses the name of a conflict copy. ok is false for all other names, and for stamps after the year 9999.
func ParseCopy(path string) (c CopyName, ok bool) {
	dir, name := merkle.SplitPath(path)
	for at := len(name); ; { // an extension may look like a tag
		if at = strings.LastIndex(name[:at], conflictTag); at < 0 {
			return CopyName{}, false
		}
		node, stamp, size := parseTag(name[at:])
		if size == 0 {
			continue
		}
		plain := name[:at] + name[at+size:]
		c = CopyName{Path: merkle.Join(dir, plain), Cut: looksTruncated(name[:at]), Node: node, Stamp: stamp, copy: path}
		ext := name[at+size:]
		if c.Of(c.Path) || (c.Cut && (ext == "" || ext[0] == '.' && strings.LastIndexByte(ext, '.') == 0)) {
			return c, true
		}
	}
}

// Of reports whether c names a conflict copy of path.
func (c CopyName) Of(path string) bool {
	dir, name := merkle.SplitPath(path)
	return name != "" && merkle.Join(dir, conflictName(name, tagOf(c.Node, c.Stamp))) == c.copy
}

// parseTag parses the tag at the start of text. size is its length, or 0 if there is none.
func parseTag(text string) (node string, stamp merkle.Stamp, size int) {
	const nodeAt = len(conflictTag)
	const timeAt = nodeAt + 7 + 1
	const microsAt = timeAt + len(stampLayout) + 1
	size = microsAt + 6
	if len(text) < size {
		return "", 0, 0
	}
	at, err := time.Parse(stampLayout, text[timeAt:timeAt+len(stampLayout)])
	micros, microsErr := strconv.ParseUint(text[microsAt:size], 10, 32)
	if err != nil || microsErr != nil || at.Unix() < 0 {
		return "", 0, 0
	}
	node = text[nodeAt : nodeAt+7]
	stamp = merkle.Stamp(at.UnixMicro()) + merkle.Stamp(micros)
	if strings.Trim(node, "abcdefghijklmnopqrstuvwxyz234567") != "" || tagOf(node, stamp) != text[:size] {
		return "", 0, 0
	}
	return node, stamp, size
}

// looksTruncated reports whether base ends with the suffix of a truncated name.
func looksTruncated(base string) bool {
	mark := base[max(0, len(base)-len("~")-8):]
	return len(mark) == 9 && mark[0] == '~' && strings.Trim(mark[1:], "0123456789abcdef") == ""
}

// PlainPath returns an ordinary file name for a copy of path: NAME-WHO.EXT in the same directory, or NAME-WHO-N.EXT for
// n above 1. Characters of who other than letters, digits, dots and underscores become dashes.
func PlainPath(path, who string, n int) string {
	for c, ok := ParseCopy(path); ok; c, ok = ParseCopy(path) { // a copy of a copy
		path = c.Path
	}
	dir, name := merkle.SplitPath(path)
	base, ext := splitExt(name)
	tail := "-" + strings.Map(func(r rune) rune {
		if r == '.' || r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r) {
			return r
		}
		return '-'
	}, strings.ToValidUTF8(who, ""))
	if n > 1 {
		tail += "-" + strconv.Itoa(n)
	}
	if len(base)+len(tail)+len(ext) > maxName && len(ext) > 16 {
		base, ext = name, ""
	}
	return merkle.Join(dir, cut(base, maxName-len(tail)-len(ext))+tail+ext)
}

// IsCopy reports whether e is an unmodified conflict copy: path has the tag of e's own version.
func IsCopy(path string, e *merkle.Entry) bool {
	_, name := merkle.SplitPath(path)
	return strings.Contains(name, tagOf(e.Version.Author.Short(), e.Version.Stamp))
}

// tagOf returns the tag in the name of a conflict copy of the version that node made at stamp.
func tagOf(node string, stamp merkle.Stamp) string {
	at := time.UnixMicro(int64(stamp)).UTC().Format(stampLayout + ".000000")
	return conflictTag + node + "-" + strings.Replace(at, ".", "-", 1)
}

// splitExt splits off the extension; a leading dot begins a name, not an extension.
func splitExt(name string) (base, ext string) {
	i := strings.LastIndexByte(name, '.')
	if i <= 0 {
		return name, ""
	}
	return name[:i], name[i:]
}

// cut shortens s to at most n bytes without splitting a character.
func cut(s string, n int) string {
	if len(s) <= n {
		return s
	}
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

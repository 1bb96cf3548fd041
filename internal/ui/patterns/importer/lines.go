package importer

import (
	"regexp"
	"slices"
	"strings"

	"resonate/internal/folder/ignore"
)

// This file converts the lists in which each line stands by itself.

// A converter returns the patterns for a line that is no comment, and whether they mean just what it did.
type converter func(line string) (patterns []string, exact bool)

// byLine returns the reader of a list whose comments begin with #.
func byLine(convert converter) func(*Import, string) error {
	return func(im *Import, path string) error {
		lines, err := readLines(path)
		for _, line := range lines {
			if line.Text[0] != '#' && im.size <= ignore.MaxSize {
				patterns, _ := im.convert(line, convert)
				im.add(patterns...)
			}
		}
		return err
	}
}

var (
	// wideSet is a set with a character of several bytes. Ours match one byte.
	wideSet = regexp.MustCompile(`(^|[^\\])\[[^]]*[^\x00-\x7f][^]]*\]`)
	// notBelow is a path that names nothing in the folder: it has a drive, or an empty name, . or .. in it.
	notBelow = regexp.MustCompile(`(^|/)\.\.?(/|$)|//|^/?[A-Za-z]:[/\\]`)
)

// convert returns the usable patterns for a line, and notes the line if they do not mean just what it did. What is in
// doubt is ignored rather than sent: an exception is dropped, and another pattern is widened.
func (im *Import) convert(line Line, convert converter) (usable []string, exact bool) {
	patterns, exact := convert(line.Text)
	for _, p := range patterns {
		p = strings.ReplaceAll(p, "\r", "?") // as in "Icon\r"
		repaired := wideSet.ReplaceAllString(p, "$1*")
		if !isPattern(repaired) {
			repaired = strings.ReplaceAll(strings.TrimRight(repaired, `\`), "[", "?")
		}
		isExact := repaired == p && isPattern(p) && !notBelow.MatchString(p)
		if exact = exact && isExact; isPattern(repaired) && (isExact || !isException(p)) {
			usable = append(usable, strings.ReplaceAll(repaired, "/./", "/"))
		}
	}
	if !exact {
		im.InexactLines = append(im.InexactLines, InexactLine{line, notUnderstood})
	}
	return usable, exact
}

func isPattern(p string) bool { return ignore.Parse("", []byte(p)).Len() > 0 }

func isException(p string) bool { return strings.HasPrefix(p, "!") }

// firstLetter finds the first ASCII letter or digit that is not escaped, and before any set.
var firstLetter = regexp.MustCompile(`^((?:[^\\[A-Za-z0-9]|\\.)*)([A-Za-z0-9])`)

// except returns the patterns that make an exception for p. One that is an exception to no other pattern of the
// machine would override the rule files, which the former tool has never known. So it gets such a pattern, in a
// spelling that differs from any that the user may add: adding one that is there already changes nothing.
func except(p string) []string {
	return []string{firstLetter.ReplaceAllString(p, "$1[$2]"), "!" + p}
}

// fromDropbox converts a line of rules.dropboxignore, which has git's syntax.
func fromDropbox(line string) ([]string, bool) {
	if p, is := strings.CutPrefix(line, "!"); is {
		return except(p), true
	}
	return []string{line}, true
}

// nextcloudEscapes converts the one escape that we lack and its lists use, and the braces that it takes as they are.
var nextcloudEscapes = strings.NewReplacer(`Icon\r`, "Icon?", "{", `\{`)

// fromNextcloud returns the converter for the .sync-exclude.lst in a directory. A pattern with an inner slash begins
// there, and "]" lets Nextcloud delete what matches. There are no exceptions.
func fromNextcloud(dir string) converter {
	return func(line string) ([]string, bool) {
		p := nextcloudEscapes.Replace(strings.TrimPrefix(line, "]"))
		isName := !strings.Contains(strings.TrimSuffix(p, "/"), "/")
		switch p = strings.TrimPrefix(p, "/"); {
		case p == "":
			return nil, false
		case isName && dir == "" && !strings.ContainsAny(p[:1], "!#]("):
			return []string{p}, true
		case isName:
			p = "**/" + p
		}
		return []string{strings.TrimSuffix(patternFor(dir), "/") + "/" + p}, true
	}
}

// onlyWildcards converts a path with either separator, in which only * and ? are special.
var onlyWildcards = strings.NewReplacer(`\`, "/", "[", `\[`, "{", `\{`)

// fromResilio converts a line of IgnoreList. A pattern with any separator begins at the top of the folder. Only
// Resilio's products for companies have exceptions, in an order of their own.
func fromResilio(line string) ([]string, bool) {
	p := onlyWildcards.Replace(line)
	switch {
	case isException(p):
		return nil, false
	case strings.Contains(p, "/"):
		return acrossSlashes("/" + strings.TrimPrefix(p, "/"))
	}
	return []string{p}, true
}

var stars = regexp.MustCompile(`\*+`)

// fromSeafile converts a line of seafile-ignore.txt. Each pattern begins at the top of the folder, and * also matches
// slashes. There are no exceptions.
func fromSeafile(line string) ([]string, bool) {
	if isException(line) {
		return nil, false
	}
	return acrossSlashes("/" + stars.ReplaceAllString(strings.TrimPrefix(onlyWildcards.Replace(line), "/"), "**"))
}

// deepStar finds a ** that is part of a name, and not at the end. For us it would match no slash.
var deepStar = regexp.MustCompile(`^(.*[^/*])\*{2,}([^*].*)$|^(.*/)\*{2,}([^/*].*)$`)

// acrossSlashes converts a pattern in which ** matches slashes wherever it is.
func acrossSlashes(pattern string) ([]string, bool) {
	patterns, complete := ignore.Expand(pattern, func(p string) []string {
		m := deepStar.FindStringSubmatch(p)
		if m == nil {
			return nil
		}
		before, after := m[1]+m[3], m[2]+m[4]
		return []string{before + "*" + after, before + "*/**/*" + after}
	})
	slices.Reverse(patterns)
	return patterns, complete
}

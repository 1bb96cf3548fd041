package ignore

import (
	"regexp"
	"slices"
	"strings"
)

// This file handles lines that were written for another program, such as Syncthing or a shell, or pasted from a
// web page. Git's reading of such a line matches nothing that its author meant. So the line also ignores what it might
// mean, and the user is told of it.

// maxAlternatives bounds the patterns that one line stands for.
const maxAlternatives = 256

// openingQuotes are the characters that begin a quoted name.
const openingQuotes = "\"'`“‘„«"

var (
	// foreignPrefixes are indentation, Syncthing's options, rsync's "- " and "+ ", Nextcloud's "]", and a shell's "./",
	// whose slash stays.
	foreignPrefixes = regexp.MustCompile(`^(?:[ \t!]|\(\?[a-z]+\)|[-+] )*(?:\]|\./)?`)
	// trailingComment spares a name such as "Issue #12".
	trailingComment = regexp.MustCompile(`[ \t]+(?:#(?:\D.*)?|//.*)?$`)
	// choice finds the last braces that have a comma, and no others in them.
	choice = regexp.MustCompile(`^(|.*[^\\])\{([^{}]*,[^{}]*)\}(.*)$`)
	// letterOrSet also finds escapes, so that they are skipped.
	letterOrSet = regexp.MustCompile(`\[[^]]+\]|\\.|[A-Za-z]`)
	toEscape    = regexp.MustCompile(`[\\*?[,\x{a0}\x{200b}` + openingQuotes + `]| $`)

	// plainSpaces replaces a no-break space, and drops one of zero width, unless they are escaped.
	plainSpaces = strings.NewReplacer(`\\`, `\\`, "\\\u00a0", "\\\u00a0", "\\\u200b", "\\\u200b", "\u00a0", " ", "\u200b", "")
	// bracketed finds the items of a list as in TOML or JSON. A set has neither quotes at its ends nor ", ".
	bracketed = regexp.MustCompile(`^\[ *(["'].*["'],?|[^][]*, [^][]*) *\],?$`)
	// listItem finds the next item of a list. A comma in quotes, braces or a set, or after a backslash, ends none.
	listItem = regexp.MustCompile(`[ \t,]*((?:` + quoted + `)/?|(?:\\?\{[^{}]*\}|\\.|\[[^]]*\]|[^,])+)`)
	// inQuotes finds quotes around a pattern, or around one of its names.
	inQuotes = regexp.MustCompile(`(^|/)(?:` + quoted + `)`)
	// commaInName finds the usual patterns for names with a comma, such as "*,v" of RCS and "*.py,cover".
	commaInName = regexp.MustCompile(`^,|^(?:\*\*/)?\*+,[^ ]|,(?:v|cover)$`)
)

// quoted matches a text in quotes. Just one of its groups matches, and has the text.
const quoted = `"([^"]+)"|'([^']+)'|` + "`([^`]+)`" + `|[“„«]([^“”»]+)[“”»]|‘([^’]+)’`

// listItems returns the patterns of a list, without their quotes. For a plain pattern it returns just that.
func listItems(text string) (items []string) {
	if commaInName.MatchString(text) {
		return []string{text}
	}
	for _, m := range listItem.FindAllStringSubmatch(bracketed.ReplaceAllString(text, "$1"), -1) {
		items = append(items, inQuotes.ReplaceAllString(trimSpaces(m[1]), "$1$2$3$4$5$6"))
	}
	return items
}

// otherMeanings reports whether a line is in another syntax, and returns the patterns that it might stand for. It
// returns none for an exception: a guess must not send a file.
func otherMeanings(line string) (patterns []string, is bool) {
	if !strings.ContainsAny(line, " \t({],\u00a0\u200b"+openingQuotes) && !strings.HasPrefix(line, "./") || strings.HasPrefix(line, "!/") {
		return nil, false
	}
	plain := plainSpaces.Replace(line)
	prefixes := foreignPrefixes.FindString(plain)
	rest := plain[len(prefixes):]
	if rest == "" || strings.HasPrefix(rest, "//") || rest[0] == '#' && strings.TrimSpace(prefixes) == "" {
		return nil, false // a comment
	}
	pattern := rest
	if at := trailingComment.FindStringIndex(rest); at != nil && !strings.HasSuffix(rest[:at[0]], `\`) {
		pattern = rest[:at[0]]
	}
	var choices []string
	lists, _ := Choices(pattern)
	for _, list := range lists {
		if choices = append(choices, listItems(list)...); len(choices) >= maxAlternatives {
			break
		}
	}
	if plain == line && strings.Trim(prefixes, "!") == "" && slices.Equal(choices, []string{rest}) {
		return nil, false
	}
	if strings.ContainsAny(prefixes, "!+") {
		return nil, true
	}
	for _, p := range choices {
		switch {
		case strings.HasPrefix(p, "./"):
			p = p[1:]
		case strings.HasSuffix(prefixes, "./"):
			p = "/" + p
		case strings.HasPrefix(p, "!"), strings.Contains(prefixes, "(?") && !strings.HasPrefix(p, "/"):
			p = "**/" + p // in Syncthing, an inner slash anchors nothing
		}
		if patterns = append(patterns, p); strings.Contains(prefixes, "i") {
			patterns = append(patterns, InBothCases(p))
		}
		if path := withSlashes(p); path != p { // Windows copies a path with quotes
			patterns = append(patterns, path)
		}
	}
	return patterns, true
}

// addOtherMeanings marks the rules in another syntax, and adds what they might mean, up to about MaxSize bytes.
func (f *File) addOtherMeanings() {
	room := MaxSize
	for i, lines := 0, f.Len(); i < lines && room > 0; i++ {
		written := f.rules[i].Rule
		patterns, is := otherMeanings(written.Pattern)
		f.rules[i].otherSyntax = is
		for _, p := range patterns {
			room -= len(p) + ruleCost
			if r, ok := parseRule(p); ok {
				r.Rule, r.otherSyntax, r.reading = written, true, OtherSyntax
				f.rules = append(f.rules, r)
			}
		}
	}
}

// ruleCost is what a rule counts beside its text, so that a peer's file of short lines cannot make millions.
const ruleCost = 32

// InOtherSyntax returns the lines of f that are not written as for git.
func (f *File) InOtherSyntax() (lines []Rule) {
	for i := range f.Len() {
		if r := &f.rules[i]; r.otherSyntax && (lines == nil || lines[len(lines)-1] != r.Rule) {
			lines = append(lines, r.Rule)
		}
	}
	return lines
}

// Choices expands the braces of a pattern such as "*.{tmp,bak}". complete is false if they are too many.
func Choices(pattern string) (patterns []string, complete bool) {
	return Expand(pattern, func(p string) (parts []string) {
		if m := choice.FindStringSubmatch(p); m != nil {
			for one := range strings.SplitSeq(m[2], ",") {
				parts = append(parts, m[1]+one+m[3])
			}
		}
		return parts
	})
}

// Expand replaces a pattern by those that step returns, again and again, until step returns none for each. If they
// are too many, or the pattern is longer than a path, it returns only some, and complete is false.
func Expand(pattern string, step func(string) []string) (patterns []string, complete bool) {
	const maxLength = 1024
	if len(pattern) > maxLength {
		return []string{pattern}, false
	}
	todo := []string{pattern}
	for len(todo) > 0 && len(patterns) < maxAlternatives {
		p := todo[len(todo)-1]
		parts := step(p)
		if todo = append(todo[:len(todo)-1], parts...); len(parts) == 0 {
			patterns = append(patterns, p)
		}
	}
	return patterns, len(todo) == 0
}

// InBothCases returns a pattern in which each ASCII letter, also in a set, matches in either case.
func InBothCases(pattern string) string {
	return letterOrSet.ReplaceAllStringFunc(pattern, func(s string) string {
		set, _ := strings.CutPrefix(strings.TrimSuffix(s, "]"), "[")
		lower, upper := strings.ToLower(set), strings.ToUpper(set)
		if lower == upper || s[0] == '\\' {
			return s
		}
		return "[" + lower + strings.TrimLeft(upper, "!^") + "]"
	})
}

// Escape returns the part of a pattern that matches only the given text, in git's syntax and in any other.
func Escape(text string) string {
	text = toEscape.ReplaceAllString(text, `\$0`)
	if choice.MatchString(text) {
		text = strings.ReplaceAll(text, "{", `\{`)
	}
	if strings.Contains(trailingComment.FindString(text), "#") {
		text = strings.ReplaceAll(text, " #", ` \#`)
	}
	return text
}

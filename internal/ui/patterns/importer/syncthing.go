package importer

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"unicode/utf8"

	"resonate/internal/folder/ignore"
	"resonate/internal/ui/display"
	"resonate/merkle"
)

// In Syncthing the first line that matches a path, or a directory above it, decides. So an exception also holds in an
// ignored directory. For us the last line decides, and nothing in an ignored directory is synced. In a list with
// exceptions, each pattern is therefore repeated for the contents of what it matches. A directory can then be included
// by itself, without changing the verdict on anything in it.

// A stLine is a line of a .stignore that is a pattern.
type stLine struct {
	Line
	escape string // the escape character of its file
}

// readStignore converts Syncthing's list.
func (im *Import) readStignore(file string) error {
	lines, err := withIncludes(file, make(map[string]bool))
	if err != nil {
		return err
	}
	hasExceptions := slices.ContainsFunc(lines, func(l stLine) bool { return strings.Contains(stPrefixes.FindString(l.Text), "!") })
	ignoresAll, ignoresDirs, isLoose := false, false, false // of the later lines
	for _, line := range slices.Backward(lines) {
		if im.size > ignore.MaxSize {
			return nil // Find fails
		}
		patterns, exact := im.convert(line.Line, func(string) ([]string, bool) { return fromSyncthing(line, hasExceptions) })
		needsSearch := false
		for _, p := range patterns {
			p, isException := strings.CutPrefix(p, "!")
			if !isException {
				im.add(withContents(p, hasExceptions)...)
				ignoresAll, ignoresDirs = ignoresAll || p == "*", ignoresDirs || mayBeDirectory(p)
				continue
			}
			parents, all := parentsOf(p)
			needsSearch = needsSearch || !all && ignoresDirs
			for _, q := range slices.Concat(parents, withContents(p, true)) {
				if ignoresAll {
					im.add("!" + q)
				} else {
					im.add(except(q)...)
				}
			}
		}
		if isLoose = isLoose || needsSearch; needsSearch && exact {
			im.InexactLines = append(im.InexactLines, InexactLine{line.Line, "may not hold in the ignored directories that lack such a file today"})
		}
	}
	slices.Reverse(im.InexactLines) // no other list is read before
	if isLoose {
		im.includeParents()
	}
	return nil
}

// withIncludes returns the patterns of a list and of those that it includes. seen has the real paths of the lists that
// were read: to read one again would change nothing, since the first match wins.
func withIncludes(file string, seen map[string]bool) (patterns []stLine, _ error) {
	real, err := filepath.EvalSymlinks(file)
	if err == nil && seen[real] {
		return nil, nil
	}
	seen[real] = true
	lines, err := readLines(file)
	escape := `\`
	if runtime.GOOS == "windows" {
		escape = "|"
	}
	for _, line := range lines {
		switch m := stDirective.FindStringSubmatch(line.Text); {
		case m != nil && m[1] != "":
			escape = m[1]
		case m != nil:
			more, err := withIncludes(includedPath(file, real, m[2]), seen)
			if err != nil {
				return nil, fmt.Errorf("%s, line %d: %w", display.Name(file), line.Number, err)
			}
			patterns = append(patterns, more...)
		case !strings.HasPrefix(line.Text, "//") && !strings.HasPrefix(line.Text+" ", "# "): // people write both as comments
			patterns = append(patterns, stLine{line, escape})
		}
	}
	return patterns, err
}

// includedPath returns the path of the list that another one names. Syncthing looks beside the path that it was given,
// which may have had a link where ours has none, or the reverse.
func includedPath(list, real, name string) string {
	paths := []string{filepath.Join(filepath.Dir(list), name), filepath.Join(filepath.Dir(real), name)}
	if filepath.IsAbs(name) {
		paths = append(paths, name)
	}
	return paths[max(0, slices.IndexFunc(paths, func(path string) bool {
		_, err := os.Lstat(path)
		return err == nil
	}))]
}

var (
	stDirective = regexp.MustCompile(`^#escape\s*=\s*(\S)$|^#include\s+(.+)$`)
	stPrefixes  = regexp.MustCompile(`^(?:!|\(\?[a-z]*\))*`)
	stKnown     = regexp.MustCompile(`^(?:!|\(\?[id]\))*$`)
	// stBraces finds braces that remain when the choices are expanded: they are around one word, or are not closed.
	stBraces = regexp.MustCompile(`(^|[^\\])\{([^{}]*)(\}|$)`)
)

// fromSyncthing converts a line. spellOut is set if the order of the lines matters, so that (?i) must be exact.
func fromSyncthing(line stLine, spellOut bool) (patterns []string, exact bool) {
	prefixes := stPrefixes.FindString(line.Text)
	text := line.Text[len(prefixes):]
	if text == "" || strings.HasPrefix(text, "#include") {
		return nil, false
	}
	if line.escape != `\` { // then that separates names
		text = strings.NewReplacer(`\`, "/", line.escape+line.escape, ignore.Escape(line.escape), line.escape, `\`).Replace(text)
	}
	choices, exact := ignore.Choices(text)
	exact = exact && stKnown.MatchString(prefixes)
	for _, p := range choices {
		if m := stBraces.FindStringSubmatch(p); m != nil && m[3] == "" {
			exact = false
		} else {
			p = stBraces.ReplaceAllString(p, "$1$2")
		}
		if strings.HasSuffix(p, "/") { // only the contents
			p += "**"
		}
		spelled, complete := acrossSlashes(p)
		exact = exact && complete
		if strings.Contains(prefixes, "i") && (spellOut || strings.Contains(p, "[")) {
			spelled = inAnyCase(spelled)
		}
		for _, p := range spelled {
			if strings.Contains(p, "/") || strings.IndexAny(p, "#!(]") == 0 {
				p = atAnyDepth(p)
			}
			if strings.Contains(prefixes, "!") {
				p = "!" + p
			}
			patterns = append(patterns, p)
		}
	}
	return patterns, exact
}

func atAnyDepth(p string) string {
	if strings.HasPrefix(p, "/") || strings.HasPrefix(p, "**/") {
		return p
	}
	return "**/" + p
}

// inAnyCase spells the ASCII letters in both cases. A pattern with other letters is kept too: a set cannot have them,
// and a pattern without a set ignores case.
func inAnyCase(patterns []string) (spelled []string) {
	for _, p := range patterns {
		if spelled = append(spelled, ignore.InBothCases(p)); utf8.RuneCountInString(p) < len(p) {
			spelled = append(spelled, p)
		}
	}
	return spelled
}

// withContents returns a pattern, and if wanted another for everything below what it matches.
func withContents(p string, wanted bool) []string {
	if !wanted || p == "*" || strings.HasSuffix(p, "/**") {
		return []string{p}
	}
	return []string{p, atAnyDepth(p) + "/**"}
}

// mayBeDirectory reports whether the last name of a pattern lacks an extension.
func mayBeDirectory(p string) bool {
	name := path.Base(p)
	return !strings.Contains(name[1:], ".") || strings.HasSuffix(name, "*")
}

// hasWildcard finds a wildcard, other than a set that is one letter in both cases.
var hasWildcard = regexp.MustCompile(`(^|[^\\])([*?]|\[([^a-z]|.[^A-Z]|..[^]]))`)

// parentsOf returns patterns for the directories that an exception names above its last name, and whether nothing that
// it matches can have others. A directory that only a wildcard names is left out: its name may be private.
func parentsOf(p string) (parents []string, all bool) {
	names := strings.Split(strings.TrimPrefix(strings.TrimPrefix(p, "**/"), "/"), "/")
	dir := "/"
	for _, name := range names[:len(names)-1] {
		if hasWildcard.MatchString(name) {
			return parents, false
		}
		dir += name + "/"
		parents = append(parents, dir)
	}
	return parents, strings.HasPrefix(p, "/")
}

// maxParents bounds the directories that includeParents includes.
const maxParents = 2000

// includeParents includes the ignored directories in which exceptions match something today.
func (im *Import) includeParents() {
	strict := matcherOf(im.Patterns)
	open := make(map[string]bool) // the directories that the search has entered
	eachByItself := matcherOf(im.Patterns)
	eachByItself.Reserve(func(path, _ string) *ignore.Rule {
		if open[path] {
			return &ignore.Rule{Negated: true}
		}
		return nil
	})
	var parents []string
	included := make(map[string]bool)
	walk(im.top, func(path string, isDir bool) error {
		if !eachByItself.Ignored(path, isDir) {
			for dir, _ := merkle.SplitPath(path); dir != "" && !included[dir] && strict.Ignored(dir, true); dir, _ = merkle.SplitPath(dir) {
				included[dir], parents = true, append(parents, dir)
			}
		}
		if isDir {
			open[path] = true
		}
		if len(parents) >= maxParents {
			return fs.SkipDir
		}
		return nil
	})
	slices.Sort(parents)
	for _, dir := range parents {
		im.add(except(patternFor(dir) + "/")...)
	}
}

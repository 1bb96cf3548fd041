package patterns

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"resonate/internal/ui/display"
	"resonate/pkg/text/textfile"
)

const (
	stignore        = ".stignore"
	maxStignore     = 1 << 20 // bytes of one file
	maxAlternatives = 256     // of one line
)

// fromStignore converts Syncthing's ignore file. There the first match wins, and here the last.
func fromStignore(dir fs.FS) ([]string, error) {
	list, err := readStignore(dir, stignore, map[string]bool{})
	slices.Reverse(list)
	return slices.DeleteFunc(list, func(p string) bool { return Check(p) != nil }), err
}

func readStignore(dir fs.FS, name string, seen map[string]bool) (list []string, _ error) {
	if info, err := fs.Stat(dir, name); err != nil || !info.Mode().IsRegular() || info.Size() > maxStignore || seen[name] {
		return nil, nil
	}
	seen[name] = true
	saved, _ := fs.ReadFile(dir, name) // Syncthing would not have run either
	text, err := textfile.Decode(saved)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", display.Name(name), err)
	}
	for line := range strings.Lines(string(textfile.Newlines(text))) {
		line = strings.TrimSpace(line)
		if included, ok := strings.CutPrefix(line, "#include "); ok {
			more, err := readStignore(dir, path.Join(path.Dir(name), strings.TrimSpace(included)), seen)
			if err != nil {
				return nil, err
			}
			list = append(list, more...)
		} else if line != "" && !strings.HasPrefix(line, "//") {
			list = append(list, convertLine(line)...)
		}
	}
	return list, nil
}

var (
	stPrefixes = regexp.MustCompile(`^(!|\(\?[id]\))*`)
	stChoice   = regexp.MustCompile(`^(|.*[^\\])\{([^{}]*)\}(.*)$`)
	stDeepStar = regexp.MustCompile(`^(.*[^/*])\*\*([^*].*)$|^(.*/)\*\*([^/*].*)$`) // ** within a name
	stLetter   = regexp.MustCompile(`\[[^]]+\]|\\.|\pL`)
)

func convertLine(line string) (list []string) {
	prefixes := stPrefixes.FindString(line)
	if line = line[len(prefixes):]; line == "" {
		return nil
	}
	if strings.Contains(prefixes, "(?i)") {
		line = stLetter.ReplaceAllStringFunc(line, inBothCases)
	}
	for _, p := range alternatives(line) {
		if strings.HasSuffix(p, "/") { // only the contents
			p += "**"
		}
		if strings.ContainsAny(p, "/#!") && !strings.HasPrefix(p, "/") && !strings.HasPrefix(p, "**/") {
			p = "**/" + p
		}
		switch {
		case !strings.Contains(prefixes, "!"):
			list = append(list, p)
		case strings.Contains(p, "/"):
			list = append(list, "!"+p, "!"+p+"/**")
		default:
			list = append(list, "!"+p, "!**/"+p+"/**")
		}
	}
	return list
}

// inBothCases converts a letter or a class of characters.
func inBothCases(s string) string {
	class, isClass := strings.CutPrefix(strings.TrimSuffix(s, "]"), "[")
	lower, upper := strings.ToLower(class), strings.ToUpper(class)
	if lower == upper || !isClass && s[0] == '\\' {
		return s
	}
	return "[" + lower + strings.TrimPrefix(upper, "!") + "]"
}

// alternatives expands {a,b}, and a ** within a name, which also matches slashes.
func alternatives(pattern string) (done []string) {
	for todo := []string{pattern}; len(todo) > 0 && len(done) < maxAlternatives; {
		p := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		if m := stChoice.FindStringSubmatch(p); m != nil {
			for choice := range strings.SplitSeq(m[2], ",") {
				todo = append(todo, m[1]+choice+m[3])
			}
		} else if m := stDeepStar.FindStringSubmatch(p); m != nil {
			before, after := m[1]+m[3], m[2]+m[4]
			todo = append(todo, before+"*"+after, before+"*/**/*"+after)
		} else {
			done = append(done, p)
		}
	}
	return done
}

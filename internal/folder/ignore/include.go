package ignore

import (
	"errors"
	"iter"
	"strings"
)

const (
	// GitName is the name of git's rule files.
	GitName = ".gitignore"
	// IncludeGit is the line of a .resonateignore that makes them count, in its directory and below.
	IncludeGit = "#include " + GitName
	// DisregardGit is the line that keeps them from counting by default, in its directory and below. IncludeGit wins.
	DisregardGit = "#disregard " + GitName
)

// ErrInclude means that a rule file has another line with #include.
var ErrInclude = errors.New(`only "` + IncludeGit + `" is supported`)

// directives yields the lines of a decoded rule file that are DisregardGit or begin with #include, by their numbers. It
// normalizes spaces.
func directives(text string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		number := 0
		for line := range strings.Lines(text) {
			number++
			if !strings.HasPrefix(strings.TrimSpace(line), "#") {
				continue
			}
			line = strings.Join(strings.Fields(line), " ")
			if (line == DisregardGit || strings.HasPrefix(line, "#include")) && !yield(number, line) {
				return
			}
		}
	}
}

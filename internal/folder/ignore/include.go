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
)

// ErrInclude means that a rule file has another line with #include.
var ErrInclude = errors.New(`only "` + IncludeGit + `" is supported`)

// includes yields the lines of a decoded rule file that begin with #include, by their numbers. It normalizes spaces.
func includes(text string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		number := 0
		for line := range strings.Lines(text) {
			number++
			if strings.HasPrefix(strings.TrimSpace(line), "#include") && !yield(number, strings.Join(strings.Fields(line), " ")) {
				return
			}
		}
	}
}

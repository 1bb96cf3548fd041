// Package rulefiles has what the program's packages share about files of ignore rules, beyond the public API of the
// packages ignore and folder.
package rulefiles

import (
	"errors"
	"iter"
	"strings"

	"resonate/beneath"
)

const (
	// GitName is the name of git's rule files.
	GitName = ".gitignore"
	// IncludeGit is the line of a .resonateignore that makes them count, in its directory and below.
	IncludeGit = "#include " + GitName
)

// ErrInclude means that a rule file has another line with #include.
var ErrInclude = errors.New(`only "` + IncludeGit + `" is supported`)

// Includes yields the lines of a decoded rule file that begin with #include, by their numbers. It normalizes spaces.
func Includes(text string) iter.Seq2[int, string] {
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

// Rules are further methods of a folder.Rules. They are safe for concurrent use.
type Rules interface {
	// IncludesGit reports whether .gitignore files count in a directory.
	IncludesGit(dir string) bool
	// DependOn reports whether a path affects the rules, and returns the directory to refresh when it has changed.
	DependOn(path string) (dir string, ok bool)
	// Refresh is folder.Rules.Refresh for the .gitignore of a directory, and for what git tracks there. With complete
	// it is Adopt.
	Refresh(dir string, complete bool) (changed bool, err error)
	// Receive is Refresh after a peer's change. What that ceases to ignore on this disk stays ignored, unless it is
	// synced as it is. synced must not ask the rules.
	Receive(dir string, complete bool, synced func(path string, info beneath.Info) bool) (changed bool, err error)
	// Unread reports whether a rule file could never be read, so that everything beside it is ignored.
	Unread(file string) bool
	// Untracked reports whether a path is ignored only because git has ceased to track it.
	Untracked(path string, isDir bool) bool
	// NoteTrashed keeps a path in a trash directory ignored if hidden says that it was ignored before. hidden is asked
	// once for a file, and only if the folder has patterns. known tells it that an ignored path had that name.
	NoteTrashed(path string, hidden func(info beneath.Info, known bool) bool)
}

// Of returns the Rules of a *folder.Rules. Package folder sets it.
var Of func(rules any) Rules

// Package rulefiles has what the program's packages share about files of ignore rules, beyond the public API of the
// packages ignore and folder.
package rulefiles

import (
	"errors"
	"iter"
	"strings"

	"resonate/merkle"
	"resonate/pkg/fs/safefs"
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

// Records are what a node knows of the files on its disk. The methods must not ask the rules.
type Records interface {
	// IsAsSynced reports whether the file or directory at a path is the one that was last synced there.
	IsAsSynced(path string, info safefs.Info) bool
	// IsMadeHere reports whether a path has no synced version that another machine has made.
	IsMadeHere(path string) bool
	// WasSynced reports whether a path was synced, and not ignored, when it was last seen.
	WasSynced(path string) bool
}

// A Note explains a path that stays ignored.
type Note struct {
	Path, Cause string
	Remedy      string // not "" if other machines sync the path, so that the user should be warned
}

// Rules are further methods of a folder.Rules. They are safe for concurrent use.
type Rules interface {
	// UsesGit reports whether .gitignore files were seen to count anywhere.
	UsesGit() bool
	// IncludesGit reports whether .gitignore files count in a directory.
	IncludesGit(dir string) bool
	// DependOn reports whether a path affects the rules, and returns the directory to refresh when it has changed.
	DependOn(path string) (dir string, ok bool)
	// Refresh is folder.Rules.Refresh for the rule file of that name in dir, and with GitName for what git tracks
	// there. written is the file that resonate itself has just replaced or removed, or "".
	Refresh(dir, name, written string, known Records) (changed bool, err error)
	// FollowLink says whether the .git of dir may lead out of the folder, if it is a link. Call Refresh afterwards.
	FollowLink(dir string, may bool)
	// NoteIgnored is folder.Rules.NoteIgnored, also beside a rule file of this machine that was never readable.
	NoteIgnored(path string, isDir bool, known Records)
	// Settle decides on the paths that have lost their patterns unnoticed. It reports whether any is released.
	Settle(known Records) (changed bool)
	// SaveKept is folder.Rules.Save if a peer's change has exposed a path. After a crash, that change could otherwise
	// pass for a part of the user's next edit.
	SaveKept()
	// Upgrade must be called before the first scan. It does its work once for a folder of an earlier release.
	// known is nil for a folder that was never scanned.
	Upgrade(known Records) error
	// Notes explains what stays ignored without a pattern in the folder.
	Notes(tree *merkle.Tree) []Note
	// WhyStays explains why a path is ignored without a pattern in the folder, or returns "".
	WhyStays(path string, isDir bool) string
	// Unindexed reports whether only a .gitignore ignores a path, and no synced index says whether git tracks it.
	Unindexed(path string, isDir bool) bool
	// Unread reports whether a rule file could never be read, so that everything beside it is ignored.
	Unread(file string) bool
	// Untracked reports whether a path is ignored only because git has ceased to track it.
	Untracked(path string, isDir bool) bool
	// NoteTrashed keeps a path in a trash directory ignored if hidden says that it was ignored before. hidden is asked
	// once for a file, and only if the folder has patterns. known tells it that an ignored path had that name.
	NoteTrashed(path string, hidden func(info safefs.Info, known bool) bool)
}

// Of returns the Rules of a *folder.Rules. Package folder sets it.
var Of func(rules any) Rules

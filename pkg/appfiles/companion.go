package appfiles

import (
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// This file recognises the files that a program keeps beside another file, and that have its name or some of its
// content: the journals and shared memory of SQLite, and the lock, swap, undo and backup files of editors. They are
// ignored with that file. NAME.bak and NAME.orig are not among them, because people make such copies in order to
// share them.

// officeLock begins the name of a lock file of Microsoft Office.
const officeLock = "~$"

// affixes are what programs put around a file's name. The first that fits counts.
var affixes = [...]struct{ prefix, suffix string }{
	{".~lock.", "#"},      // LibreOffice's lock
	{officeLock, ""},      // see also ShortenedOwners
	{".#", ""},            // Emacs' lock
	{"#", "#"},            // Emacs' auto-save file
	{".", ".~undo-tree~"}, // Emacs' undo history
	{".", ".un~"},         // Vim's undo history
	{"", ".save"},         // nano's emergency copy
	{"", "___jb_tmp___"},  // JetBrains' editors, while they save
	{"", "___jb_old___"},
}

var (
	// numbered matches the backups of Emacs and cp, such as NAME.~1~ and NAME.~HEAD~, and nano's NAME.save.1.
	numbered = regexp.MustCompile(`(?s)^(.+)\.(?:~[^~]+~|save\.[0-9]+)$`)
	// swap matches the swap files of Kate and Vim, which counts down from .swp. It leaves out .swf, a kind of film.
	swap = regexp.MustCompile(`(?s)^\.(.+)\.(?:kate-swp|sw[a-eg-p])$`)
)

// OwnersOf returns the names of the files to which a file of this name may belong. For most names, there are none.
func OwnersOf(name string) []string {
	if database, role := splitSuffix(name); role != Data {
		return []string{database}
	}
	for _, a := range affixes {
		if original, ok := between(a.prefix, name, a.suffix); ok {
			return []string{original}
		}
	}
	if strings.HasSuffix(name, "~") || strings.Contains(name, ".save.") { // spares most names the expression
		if m := numbered.FindStringSubmatch(name); m != nil {
			return m[1:]
		}
	}
	if original, ok := between("", name, "~"); ok {
		return []string{original}
	}
	if !strings.HasPrefix(name, ".") {
		return nil
	}
	if m := swap.FindStringSubmatch(name); m != nil {
		return []string{m[1], "." + m[1]} // Vim adds no second dot
	}
	return nil
}

// ShortenedOwners returns the further files to which a lock file of Word may belong. Word leaves out the first one or
// two characters of a longer name, so only the other names in the directory can tell. They are not asked for otherwise.
func ShortenedOwners(name string, beside func() []string) (owners []string) {
	rest, isLock := between(officeLock, name, "")
	if !isLock {
		return nil
	}
	for _, other := range beside() {
		if lost, ok := between("", other, rest); ok && lost != officeLock && utf8.RuneCountInString(norm.NFC.String(lost)) <= 2 {
			owners = append(owners, other)
		}
	}
	return owners
}

func between(prefix, name, suffix string) (middle string, ok bool) {
	if len(name) <= len(prefix)+len(suffix) || !strings.HasSuffix(name, suffix) || !strings.HasPrefix(name, prefix) {
		return "", false
	}
	return name[len(prefix) : len(name)-len(suffix)], true
}

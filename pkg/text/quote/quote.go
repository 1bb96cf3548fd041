// Package quote makes untrusted text safe for a shell or a terminal.
package quote

import (
	"fmt"
	"runtime"
	"strings"
	"unicode"
	"unicode/utf8"
)

// ShellPath is ShellWord for a path. Every path in a suggested command passes through it.
func ShellPath(path string) string { return ShellWord(asOperand(path)) }

// POSIXPath is ShellPath for a command line that needs a POSIX shell on every system.
func POSIXPath(path string) string { return POSIXWord(asOperand(path)) }

// asOperand puts ./ before a path that a command would take for a flag or a home directory, or zsh for a program.
func asOperand(path string) string {
	if strings.IndexAny(path, "-~=") == 0 {
		return "./" + path
	}
	return path
}

// ShellWord quotes a name for a command line that the user may copy: for sh, or on Windows for PowerShell.
func ShellWord(name string) string {
	if runtime.GOOS == "windows" {
		return powerShellWord(name)
	}
	return POSIXWord(name)
}

// isBare reports whether a name has only ASCII letters, digits and these signs, and is not empty.
func isBare(name, signs string) bool {
	return name != "" && !strings.ContainsFunc(name, func(r rune) bool {
		return !(r < utf8.RuneSelf && (unicode.IsLetter(r) || unicode.IsDigit(r)) || strings.ContainsRune(signs, r))
	})
}

// POSIXWord is ShellWord for a POSIX shell. It writes unprintable characters as escapes in $'...'.
func POSIXWord(name string) string {
	if isBare(name, "/._-+:@%,=") {
		return name
	}
	if Escape(name, unicode.IsPrint) == name {
		return "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
	}
	name = strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(name)
	return "$'" + Escape(name, unicode.IsPrint) + "'"
}

// powerShellWord uses double quotes, so that the usual names also suit cmd.exe.
func powerShellWord(name string) string {
	splits := strings.HasPrefix(name, "-") && strings.ContainsAny(name, ".:") // as a parameter and its value
	if isBare(name, `\/._-+:@=`) && name[0] != '@' && !splits {
		return name
	}
	var b strings.Builder
	for _, r := range name {
		switch {
		case strings.ContainsRune("`$\"“”„", r): // PowerShell takes typographic quotes for plain ones
			b.WriteString("`" + string(r))
		case !unicode.IsPrint(r):
			fmt.Fprintf(&b, "$([char]::ConvertFromUtf32(%#x))", r)
		default:
			b.WriteRune(r)
		}
	}
	return `"` + b.String() + `"`
}

// Escape writes invalid UTF-8, and the characters that keep rejects, as octal escapes of their bytes.
func Escape(text string, keep func(rune) bool) string {
	var b strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		if keep(r) && (r != utf8.RuneError || size > 1) {
			b.WriteString(text[:size])
		} else {
			for i := range size {
				fmt.Fprintf(&b, `\%03o`, text[i])
			}
		}
		text = text[size:]
	}
	return b.String()
}

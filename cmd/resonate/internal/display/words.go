package display

import (
	"fmt"
	"runtime"
	"strings"
	"unicode"
	"unicode/utf8"
)

// ShellWord quotes a name for a command line that the user may copy: for sh, or on Windows for PowerShell.
func ShellWord(name string) string {
	if runtime.GOOS == "windows" {
		return powerShellWord(name)
	}
	return posixWord(name)
}

// ShellProgram is ShellWord for the first word of a command line.
func ShellProgram(path string) string {
	word := ShellWord(path)
	if runtime.GOOS == "windows" && word != path {
		return "& " + word // otherwise PowerShell only prints it
	}
	return word
}

// isBare reports whether a name has only ASCII letters, digits and these signs, and is not empty.
func isBare(name, signs string) bool {
	return name != "" && !strings.ContainsFunc(name, func(r rune) bool {
		return !(r < utf8.RuneSelf && (unicode.IsLetter(r) || unicode.IsDigit(r)) || strings.ContainsRune(signs, r))
	})
}

// posixWord writes unprintable characters as escapes in $'...'.
func posixWord(name string) string {
	if isBare(name, "/._-+:@%,=") {
		return name
	}
	if utf8.ValidString(name) && Text(name) == name {
		return "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
	}
	name = strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(name)
	return "$'" + escape(name, unicode.IsPrint) + "'"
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

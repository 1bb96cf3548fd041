package display

import (
	"runtime"

	"resonate/pkg/text/quote"
)

// ShellWord quotes a name for a command line that the user may copy.
func ShellWord(name string) string { return quote.ShellWord(name) }

// ShellProgram is ShellWord for the first word of a command line.
func ShellProgram(path string) string {
	word := ShellWord(path)
	if runtime.GOOS == "windows" && word != path {
		return "& " + word // otherwise PowerShell only prints it
	}
	return word
}

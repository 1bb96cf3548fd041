package display

import (
	"runtime"

	"resonate/pkg/text/quote"
)

// ShellWord quotes a name for a command line that the user may copy.
func ShellWord(name string) string { return quote.ShellWord(name) }

// ShellPath is ShellWord for a path, which no command then takes for a flag.
func ShellPath(path string) string { return quote.ShellPath(path) }

// HistoryCommand returns the command that lists the versions of a path.
func HistoryCommand(path string) string {
	if path == "list" { // it would be taken for the verb
		path = "./list"
	}
	return "resonate history " + ShellPath(path)
}

// ShellProgram is ShellWord for the first word of a command line.
func ShellProgram(path string) string {
	word := ShellWord(path)
	if runtime.GOOS == "windows" && word != path {
		return "& " + word // otherwise PowerShell only prints it
	}
	return word
}

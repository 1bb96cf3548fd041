//go:build unix

package locate

import (
	"path/filepath"

	"resonate/internal/ui/display"
)

// Abs returns the absolute form of a path that the user has typed.
func Abs(path string) (string, error) { return filepath.Abs(path) }

// ExpandArguments returns a command line as it is: the shell has expanded it.
func ExpandArguments(args []string, _ string) []string { return args }

// AccessAdvice says how to get the rights, in the letters of chmod, to a path.
func AccessAdvice(rights, path string) string {
	return "chmod u+" + rights + " " + display.ShellPath(path)
}

package locate

import (
	"path/filepath"
	"slices"
	"strings"

	"resonate/internal/ui/display"
)

// Abs returns the absolute form of a path that the user has typed, in the case that it has on disk. Otherwise two
// spellings of one file would be two locks, and two of a folder would look like a move.
func Abs(path string) (string, error) {
	abs, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	return onDisk(abs), nil
}

// onDisk corrects the case of the part of an absolute path that exists, up to its first link.
func onDisk(path string) string {
	if real, err := filepath.EvalSymlinks(path); err == nil && strings.EqualFold(real, path) {
		return real
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(onDisk(parent), filepath.Base(path))
	}
	return path
}

// ExpandArguments replaces a leading ~ with home, which the shells of Windows leave to the program. What follows "--"
// may belong to another program, and stays.
func ExpandArguments(args []string, home string) []string {
	args = slices.Clone(args)
	for i, arg := range args {
		if arg == "--" {
			break
		}
		flag := ""
		if strings.HasPrefix(arg, "-") {
			flag = arg[:strings.Index(arg, "=")+1]
		}
		if rest, ok := CutHome(arg[len(flag):]); ok && home != "" {
			args[i] = flag + filepath.Join(home, rest)
		}
	}
	return args
}

// AccessAdvice says how to get access to a path.
func AccessAdvice(_, path string) string {
	return "icacls " + display.ShellPath(path) + ` /grant "${env:USERNAME}:F"`
}

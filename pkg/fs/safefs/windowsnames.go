package safefs

import (
	"fmt"
	"io/fs"
	"strings"
	"syscall"
	"unicode/utf8"
)

// A NameError means that this system refuses a name. It matches EILSEQ. If the name was only looked up, it also matches
// fs.ErrNotExist.
type NameError struct {
	Name   string // one path element
	Reason string // such as `it contains ":"`

	lookedUp bool
}

func (e *NameError) Error() string {
	return fmt.Sprintf("Windows does not allow the name %q: %s", e.Name, e.Reason)
}

// Is reports whether target is one of the errors that e matches.
func (e *NameError) Is(target error) bool {
	return target == syscall.EILSEQ || e.lookedUp && target == fs.ErrNotExist
}

// CheckWindowsName returns a *NameError if Windows refuses a path element. That includes names which NTFS can store,
// but ordinary programs can neither open nor delete.
func CheckWindowsName(name string) error {
	if reason := whyRefused(name); reason != "" {
		return &NameError{Name: name, Reason: reason}
	}
	return nil
}

// whyRefused returns why Windows refuses a name, or "".
func whyRefused(name string) string {
	forbidden := strings.IndexFunc(name, func(c rune) bool { return c < ' ' || strings.ContainsRune(`\/:*?"<>|`, c) })
	base, _, _ := strings.Cut(name, ".")
	base = strings.ToUpper(strings.TrimRight(base, " "))
	switch {
	case !utf8.ValidString(name):
		return "it is not valid UTF-8"
	case forbidden >= 0 && name[forbidden] < ' ':
		return fmt.Sprintf("it contains the control character %U", name[forbidden])
	case forbidden >= 0:
		return `it contains "` + name[forbidden:forbidden+1] + `"`
	case strings.HasSuffix(name, "."):
		return "it ends with a dot"
	case strings.HasSuffix(name, " "):
		return "it ends with a space"
	case isDevice(base):
		return base + " is the name of a device"
	}
	return ""
}

// isDevice reports whether an upper-case name without extension is reserved for a device.
func isDevice(name string) bool {
	switch name {
	case "CON", "PRN", "AUX", "NUL", "CONIN$", "CONOUT$":
		return true
	}
	isPort := strings.HasPrefix(name, "COM") || strings.HasPrefix(name, "LPT")
	return isPort && utf8.RuneCountInString(name) == 4 && strings.ContainsAny(name[3:], "0123456789¹²³")
}

// mayBeShortName reports whether Windows may have generated a name as the 8.3 alias of another.
func mayBeShortName(name string) bool {
	return strings.Contains(name, "~") && utf8.RuneCountInString(name) <= len("12345678.123")
}

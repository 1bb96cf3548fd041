package display

import (
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"resonate/internal/control"
)

// CommandLine quotes a command for display, and shortens it to 120 characters.
func CommandLine(argv []string) string {
	words := make([]string, len(argv))
	for i, a := range argv {
		words[i] = ShellWord(a)
	}
	return strings.ToValidUTF8(Truncate(strings.Join(words, " "), 120), "?")
}

// Program names the program of a command for other machines. Its arguments and its directory may be secret.
func Program(argv []string) string { return CommandLine([]string{filepath.Base(argv[0])}) }

// Until describes when a lock expires. It returns "" if the expiry is unknown.
func Until(l control.Lock, zone *time.Location) string {
	if l.Expires == nil {
		return ""
	}
	return " until " + l.Expires.In(zone).Format(time.DateTime)
}

// LockedBy describes the holders that block a lock request.
func LockedBy(e *control.HeldError, now time.Time) string {
	text := "it is locked"
	for i, h := range e.Holders {
		if i == maxHolders {
			text += fmt.Sprintf(" and %d more", len(e.Holders)-i)
			break
		}
		if i > 0 {
			text += ", and"
		}
		if h.Resource != e.Resource {
			text += " with " + Resource(h.Resource)
		}
		text += " by " + Holder(h, now, time.Local)
	}
	if e.Waiting > 0 {
		text += fmt.Sprintf("; %d waiting", e.Waiting)
	}
	return text
}

// maxHolders is how many holders an error names.
const maxHolders = 3

// Resource describes what a lock covers.
func Resource(r control.Resource) string {
	switch {
	case r.Name != "":
		return "name " + Name(r.Name)
	case r.Path == "":
		return "the whole folder"
	case r.Below:
		return Name(r.Path) + "/"
	}
	return Name(r.Path)
}

// ResourceOperand formats a resource as the operand of a command.
func ResourceOperand(r control.Resource) string {
	switch {
	case r.Name != "":
		return "-name " + ShellWord(r.Name)
	case r.Path == "":
		return "."
	}
	return ShellPath(r.Path)
}

// Owner names the user and the machine that hold or wait for a lock.
func Owner(l control.Lock) string {
	who, host := Text(l.Owner), Text(l.Host)
	switch {
	case who == "" && l.Mine:
		return "this machine"
	case who == "":
		return host
	case l.Mine:
		return who + " on this machine"
	}
	return who + " on " + host
}

// Holder describes a lock's owner, mode, times and reason.
func Holder(l control.Lock, now time.Time, zone *time.Location) string {
	text := Owner(l)
	switch l.Mode {
	case "shared":
		text += " (shared)"
	case "permit":
		text += fmt.Sprintf(" (one of %d)", l.Permits)
	}
	if !l.Since.IsZero() {
		text += ", " + since(l, now, zone) + Until(l, zone)
	}
	if l.Why != "" {
		text += ": " + Text(l.Why)
	}
	return text
}

// Waiter describes a request that waits. One from a mount has no time.
func Waiter(l control.Lock, now time.Time, zone *time.Location) string {
	text := Owner(l) + " waits for " + Resource(l.Resource)
	if !l.Since.IsZero() {
		text += ", " + since(l, now, zone)
	}
	return text
}

// since describes when a lock was granted or requested.
func since(l control.Lock, now time.Time, zone *time.Location) string {
	return fmt.Sprintf("since %s (%s)", l.Since.In(zone).Format(time.DateTime), Span(now.Sub(l.Since)))
}

package config

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// CheckTyped refuses a limit of the history that is valid, but hardly meant: it would empty the history. It is for a
// value that a user sets now. One that is stored already keeps working, and gets a warning.
func CheckTyped(key, value string) error {
	switch key {
	case "history-age":
		d, err := parseDuration(value)
		switch {
		case err != nil || d <= 0 || d >= time.Hour:
		case d%time.Minute == 0 && strings.HasSuffix(value, "m"):
			return fmt.Errorf("m means minutes, and a history needs at least 1h; if you meant months, write %dd", 30*(d/time.Minute))
		default:
			return errors.New("a history needs at least 1h; write a time such as 12h or 90d, or 0 for no limit")
		}
	case "history-size":
		number := strings.TrimSpace(value)
		if n, _ := strconv.ParseFloat(number, 64); n > 0 {
			return fmt.Errorf("the unit is missing; write %sGiB for gigabytes, or %[1]sB for bytes", number)
		}
	}
	return nil
}

// hasValue reports whether a setting has a value, which is written as for its flag.
func (s *Settings) hasValue(key, value string) bool {
	other := New()
	return other.Set(key, value) == nil && other.Value(key) == s.Value(key)
}

// IsStored reports whether the folder top has a value already: in its record, or from its last daemon or pass.
func (h Homes) IsStored(top, home, key, value string) bool {
	record, _ := h.Record(top, home)
	daemon, _ := h.lastDaemon(top)
	pass, _ := h.LastPass(top, home)
	return slices.ContainsFunc([]File{record, daemon, pass}, func(f File) bool { return f.Path != "" && f.settings(home).hasValue(key, value) })
}

// tinySize is the size in bytes below which a limit probably lacks its unit.
const tinySize = 10_000

// UnlikelyValues returns a warning for each setting in set that is valid, but hardly meant.
func UnlikelyValues(set *flag.FlagSet) (warnings []string) {
	set.VisitAll(func(f *flag.Flag) {
		var n int64
		var per, unit string
		switch v := f.Value.(type) {
		case *rate:
			n, per, unit = int64(*v), " a second", "kB"
		case *size:
			n, unit = int64(*v), "MB"
		case *Duration:
			if err := CheckTyped(f.Name, v.String()); err != nil {
				warnings = append(warnings, fmt.Sprintf("%s is only %s: %v", f.Name, v, err))
			}
		}
		if n > 0 && n < tinySize && slices.Contains(Keys(), f.Name) {
			warnings = append(warnings, fmt.Sprintf("%s is only %d bytes%s; if you meant more, add a unit, as in %[2]d%[4]s", f.Name, n, per, unit))
		}
	})
	return warnings
}

// Warnings returns what is wrong or doubtful in the machine's settings, and what is doubtful in these files.
func (h Homes) Warnings(home string, files ...File) (warnings []string) {
	add := func(path string, set *flag.FlagSet) {
		for _, warning := range UnlikelyValues(set) {
			warnings = append(warnings, position(path, 0)+": "+warning)
		}
	}
	stored, err := h.Store().Settings()
	if err != nil {
		warnings = append(warnings, "the host cannot start until this is corrected: "+err.Error())
	}
	flags, _ := machineFlagsOf(stored) // it has only valid values
	add(h.Store().SettingsPath(), flags.set)
	for _, f := range files {
		add(f.Path, f.settings(home).Flags)
	}
	return warnings
}

package config

import (
	"flag"
	"fmt"
	"slices"
)

// tinySize is the size in bytes below which a limit probably lacks its unit.
const tinySize = 10_000

// UnlikelyValues returns a warning for each size or rate in set that is valid, but hardly meant.
func UnlikelyValues(set *flag.FlagSet) (warnings []string) {
	set.VisitAll(func(f *flag.Flag) {
		var n int64
		var per, unit string
		switch v := f.Value.(type) {
		case *rate:
			n, per, unit = int64(*v), " a second", "kB"
		case *size:
			n, unit = int64(*v), "MB"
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

package config

import (
	"errors"
	"flag"
	"fmt"
	"strings"

	"resonate/internal/ui/display"
)

// origin is the source of a setting that is not at its default.
type origin struct {
	from string // fromFlag, fromVariable or fromFile
	file string // fromFile: its path
	line int    // fromFile; 0 if it is not known

	inherited bool // the file is the folder's record, which the user has not named
}

// The sources of a value, in order of precedence.
const (
	fromFlag     = "flag"
	fromVariable = "variable"
	fromFile     = "file"
	fromDefault  = "default"
)

// position formats FILE:LINE.
func position(file string, line int) string {
	if line == 0 {
		return display.Name(file)
	}
	return fmt.Sprintf("%s:%d", display.Name(file), line)
}

// NoteOrigins records which settings come from flags and variables. Call it once, after parsing.
func (s *Settings) NoteOrigins(env func(string) string) {
	s.from = map[string]origin{}
	s.Flags.VisitAll(func(f *flag.Flag) {
		if env(Variable(f.Name)) != "" {
			s.from[f.Name] = origin{from: fromVariable}
		}
	})
	s.Flags.Visit(func(f *flag.Flag) { s.from[f.Name] = origin{from: fromFlag} })
}

// sourceOf names the flag, the variable or the line of the file that a setting comes from, for a message.
func (s *Settings) sourceOf(flag string) string {
	switch o := s.from[flag]; o.from {
	case fromVariable:
		return Variable(flag)
	case fromFile:
		return fmt.Sprintf("%s in %s", flag, position(o.file, o.line))
	}
	return "-" + flag
}

// GivenFlags returns the names of the flags that were set on the command line.
func GivenFlags(set *flag.FlagSet) map[string]bool {
	given := map[string]bool{}
	set.Visit(func(f *flag.Flag) { given[f.Name] = true })
	return given
}

// FromVariables sets each flag that is not on the command line from its RESONATE_ variable. Afterwards set.Visit still
// visits only the flags of the command line.
func FromVariables(set *flag.FlagSet, env func(string) string) error {
	given := GivenFlags(set)
	var problems []error
	set.VisitAll(func(f *flag.Flag) {
		value := env(Variable(f.Name))
		if given[f.Name] || value == "" {
			return
		}
		if err := f.Value.Set(value); err != nil {
			problems = append(problems, fmt.Errorf("invalid value %q for %s: %w", value, Variable(f.Name), err))
		}
	})
	return errors.Join(problems...)
}

// Variable returns the environment variable for a flag.
func Variable(name string) string {
	return "RESONATE_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

// Given reports whether a setting comes from a flag or a variable.
func (s *Settings) Given(flag string) bool {
	return s.from[flag].from == fromFlag || s.from[flag].from == fromVariable
}

// Has reports whether a setting has any source, and so is not merely at its default.
func (s *Settings) Has(flag string) bool { return s.from[flag].from != "" }

// IsVariable reports whether the environment variable with that name is a setting.
func IsVariable(name string) bool {
	key, ours := strings.CutPrefix(name, "RESONATE_")
	return ours && New().Flags.Lookup(strings.ReplaceAll(strings.ToLower(key), "_", "-")) != nil
}

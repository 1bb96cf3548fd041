package config

import (
	"errors"
	"flag"
	"fmt"
	"strings"

	"resonate/cmd/resonate/internal/display"
)

// origin is where the value of a flag comes from, if it is not the default.
type origin struct {
	from string // fromFlag, fromVariable or fromFile
	file string // fromFile: its path
	line int    // fromFile; 0 if it is not known
}

// Where a value comes from, in the order in which they count.
const (
	fromFlag     = "flag"
	fromVariable = "variable"
	fromFile     = "file"
	fromDefault  = "default"
)

// name is what a message calls the flag, so that its reader finds the place.
func (o origin) name(flag string) string {
	switch o.from {
	case fromVariable:
		return Variable(flag)
	case fromFile:
		return fmt.Sprintf("%s in %s", flag, position(o.file, o.line))
	}
	return "-" + flag
}

// position is a line of a file as messages name it: FILE:LINE.
func position(file string, line int) string {
	if line == 0 {
		return display.Name(file)
	}
	return fmt.Sprintf("%s:%d", display.Name(file), line)
}

// NoteOrigins notes which of the settings args and variables have set. It is called once, after parse.
func (s *Settings) NoteOrigins(env func(string) string) {
	s.from = map[string]origin{}
	s.Flags.VisitAll(func(f *flag.Flag) {
		if env(Variable(f.Name)) != "" {
			s.from[f.Name] = origin{from: fromVariable}
		}
	})
	s.Flags.Visit(func(f *flag.Flag) { s.from[f.Name] = origin{from: fromFlag} })
}

// sourceOf is what a message calls a setting.
func (s *Settings) sourceOf(flag string) string { return s.from[flag].name(flag) }

// FromVariables gives each flag of set that the command line does not have the value of its RESONATE_ variable, if
// there is one. Set's Visit goes through the flags of the command line, and through no others.
func FromVariables(set *flag.FlagSet, env func(string) string) error {
	given := map[string]bool{}
	set.Visit(func(f *flag.Flag) { given[f.Name] = true })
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

// Variable is the environment variable that stands in for a flag.
func Variable(name string) string {
	return "RESONATE_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

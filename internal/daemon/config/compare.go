package config

import (
	"cmp"
	"flag"
	"fmt"
	"strings"

	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
)

// Entry is one setting, as "resonate config -json" prints it.
type Entry struct {
	Key     string `json:"key"`
	Value   string `json:"value"` // as the flag takes it
	From    string `json:"from"`  // "flag", "variable", "file" or "default"
	Line    int    `json:"line,omitempty"`
	literal string // the value in TOML syntax
}

// Listing has the settings of one file.
type Listing struct {
	Name     string  `json:"name,omitempty"` // for -config
	File     string  `json:"file"`
	Settings []Entry `json:"settings"`
}

// Describe lists the settings that a file can hold, with their values and sources.
func (s *Settings) Describe() []Entry {
	var all []Entry
	s.Flags.VisitAll(func(f *flag.Flag) {
		if flagOnly[f.Name] != "" {
			return
		}
		o := s.from[f.Name]
		text, err := literal(f)
		if err != nil {
			text = display.Name(f.Value.String()) // a folder that a file cannot name
		}
		all = append(all, Entry{Key: f.Name, Value: f.Value.String(), From: cmp.Or(o.from, fromDefault), Line: o.line, literal: text})
	})
	return all
}

// Render formats settings as a configuration file, with their sources in comments.
func Render(one Listing) string {
	var b strings.Builder
	fmt.Fprintf(&b, "# %s\n", display.Name(one.File))
	lines := make([]string, len(one.Settings))
	width := 0
	for i, s := range one.Settings {
		lines[i] = fmt.Sprintf("%s = %s", s.Key, s.literal)
		if s.literal == `""` {
			lines[i] = "# " + s.Key + " is not set" // an empty string would be invalid
		}
		width = max(width, min(len(lines[i]), 40))
	}
	for i, s := range one.Settings {
		from := s.From
		if s.Line > 0 {
			from = fmt.Sprintf("%s, line %d", from, s.Line)
		}
		fmt.Fprintf(&b, "%-*s # %s\n", width, lines[i], from)
	}
	return b.String()
}

// Problems returns the error of Check as a problem of the file.
func (s *Settings) Problems() []Problem {
	err := s.Check()
	if err == nil {
		return nil
	}
	p := Problem{file: s.File.Path, Cause: err.Error()}
	if a, ok := err.(interface{ Advice() string }); ok && a.Advice() != "" {
		p.Cause += ": " + a.Advice()
	}
	return []Problem{p}
}

// Clashes reports the folder and the port that s shares with others: such daemons cannot run at the same time.
func (s *Settings) Clashes(others []*Settings) []Problem {
	var problems []Problem
	for _, o := range others {
		if locate.RealPath(s.Dir) == locate.RealPath(o.Dir) {
			problems = append(problems, Problem{s.File.Path, s.from["dir"].line, "dir", "the same folder is configured in " + display.Name(o.File.Path) + ": remove one of the two"})
		}
		if s.Port == o.Port && s.Port != 0 && s.Listen == o.Listen && !(s.AnyPort() && o.AnyPort()) {
			problems = append(problems, Problem{s.File.Path, s.from["port"].line, "port",
				fmt.Sprintf("%d is already used by %s: choose another", s.Port, display.Name(o.File.Path))})
		}
	}
	return problems
}

// SameAs returns an error unless s, read from a file, agrees with the settings given on a command line.
func (s *Settings) SameAs(given *Settings) error {
	if locate.RealPath(s.Dir) != locate.RealPath(given.Dir) {
		return failure.New(display.Name(s.File.Path), fmt.Errorf("it is the configuration of %s, not of %s", display.Name(s.Dir), display.Name(given.Dir)),
			"choose another name with -name")
	}
	var differ []string
	given.Flags.VisitAll(func(f *flag.Flag) {
		mine := s.Flags.Lookup(f.Name)
		if given.from[f.Name].from != "" && mine != nil && f.Name != "dir" && mine.Value.String() != f.Value.String() {
			differ = append(differ, fmt.Sprintf("%s = %s", given.sourceOf(f.Name), display.Name(f.Value.String())))
		}
	})
	if len(differ) > 0 {
		return failure.New(display.Name(s.File.Path), fmt.Errorf("the file exists, and does not have %s", strings.Join(differ, ", ")),
			"omit those flags, or store them with resonate start")
	}
	return s.Check()
}

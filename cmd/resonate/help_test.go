package main

import (
	"strings"
	"testing"
	"unicode/utf8"
)

// TestHelpFitsATerminal demands of each page of help that no line is wider than a terminal, and that it has an example.
func TestHelpFitsATerminal(t *testing.T) {
	pages := map[string]string{}
	var b strings.Builder
	if err := printOverview(&b); err != nil {
		t.Fatal(err)
	}
	pages["overview"] = b.String()
	if lines := strings.Count(b.String(), "\n"); lines > 23 {
		t.Errorf("the overview has %d lines, want at most 23", lines)
	}
	b.Reset()
	if err := printAll(&b); err != nil {
		t.Fatal(err)
	}
	pages[allTopic] = b.String()
	for _, cmd := range commands() {
		b.Reset()
		if err := printCommand(&b, cmd); err != nil {
			t.Fatal(err)
		}
		pages[cmd.name] = b.String()
		if cmd.example == "" {
			t.Errorf("%s: no example", cmd.name)
		}
	}
	for name, page := range pages {
		for line := range strings.Lines(page) {
			if line = strings.TrimSuffix(line, "\n"); utf8.RuneCountInString(line) > helpWidth {
				t.Errorf("%s: wider than %d columns: %s", name, helpWidth, line)
			}
		}
	}
}

// TestExamplesHaveFlagsThatExist reads the command lines of the examples as dispatch would.
func TestExamplesHaveFlagsThatExist(t *testing.T) {
	table := commands()
	for _, of := range table {
		for line := range strings.Lines(of.example) {
			args, isOurs := strings.CutPrefix(strings.TrimSpace(line), "resonate ")
			if !isOurs {
				continue
			}
			args, _, _ = strings.Cut(args, " | ")
			args, _, _ = strings.Cut(args, " && ")
			name, rest := splitCommand(strings.Fields(args), table)
			if name == "" {
				name = daemonName
			}
			cmd, ok := find(table, name)
			if !ok {
				t.Errorf("%s: no command %s: %s", of.name, name, line)
				continue
			}
			set := cmd.flags()
			flags, _, _ := partition(rest, takesValue(set))
			for _, arg := range flags {
				if flag, isFlag := flagName(arg); isFlag && set.Lookup(flag) == nil {
					t.Errorf("%s: %s has no flag -%s: %s", of.name, name, flag, line)
				}
			}
		}
	}
}

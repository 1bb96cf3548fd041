package main

import (
	"regexp"
	"strings"

	"github.com/cpuguy83/go-md2man/v2/md2man"
)

var (
	link      = regexp.MustCompile(`\[([^\]]*)\]\([^)]*\)`)
	separator = regexp.MustCompile(`^\|[-|: ]+\|$`)
)

// manual generates resonate(1) from docs/commands.md. A table becomes a list, with the first column as the term and the
// others below it.
func manual(commands, version string) []byte {
	_, text, _ := strings.Cut(commands, "\n")
	var b strings.Builder
	b.WriteString("% resonate 1 \"\" \"resonate " + version + "\" \"User Commands\"\n\n" +
		"# NAME\nresonate - keep a folder the same on several machines, live and in both directions\n\n" +
		"# SYNOPSIS\n**resonate** **-dir** *DIR* [*flags*]\n\n**resonate** *COMMAND* [*flags*] [*operands*]\n\n" +
		"# DESCRIPTION\n")
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		switch {
		case strings.HasPrefix(line, "#"):
			line = line[1:] // raise headings by one level
		case !strings.HasPrefix(line, "|"):
		case separator.MatchString(line), i+1 < len(lines) && separator.MatchString(lines[i+1]):
			line = "" // the header of a table
		default:
			line = item(line)
		}
		b.WriteString(link.ReplaceAllString(line, "$1") + "\n")
	}
	return md2man.Render([]byte(b.String()))
}

// item converts a table row to a list item.
func item(row string) string {
	cells := strings.Split(strings.Trim(strings.ReplaceAll(row, `\|`, "\x00"), "|"), "|")
	for i, cell := range cells {
		cells[i] = strings.TrimSpace(strings.ReplaceAll(cell, "\x00", "|"))
	}
	name, text := cells[0], cells[len(cells)-1]
	if len(cells) == 3 && cells[1] != "" {
		text += " (default " + cells[1] + ")"
	}
	return "\n" + name + "\n: " + text + "\n"
}

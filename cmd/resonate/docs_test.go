package main

import (
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"resonate/internal/daemon/config"
)

// The part of referencePage between these two headings is generated from the help.
const (
	referencePage  = "../../docs/commands.md"
	referenceBegin = "\n## All commands\n"
	referenceEnd   = "\n## Environment\n"
)

// TestCommandReference compares docs/commands.md with the help, or rewrites it with -update.
func TestCommandReference(t *testing.T) {
	head, got, tail := readReference(t)
	want := commandReference()
	if *update {
		if err := os.WriteFile(referencePage, []byte(head+referenceBegin+want+referenceEnd+tail), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if got != want {
		t.Error("docs/commands.md differs from the help: run go test ./cmd/resonate -run TestCommandReference -update")
	}
}

// TestExitCodesAreDocumented holds the table of exit codes to what help says.
func TestExitCodesAreDocumented(t *testing.T) {
	text, _, _ := readReference(t)
	_, list, _ := strings.Cut(conventions, "Exit codes: ")
	for code := range strings.SplitSeq(strings.TrimSuffix(strings.TrimSpace(list), "."), ", ") {
		number, meaning, _ := strings.Cut(code, " ")
		if row := "| " + number + " | " + meaning; !strings.Contains(text, row) {
			t.Errorf("no row that begins with %q", row)
		}
	}
}

// commonFlags are explained once, before the commands.
var commonFlags = []string{"dir", "json", "v", "gitignore", "via", "disposable"}

func TestCommonFlagsAreDocumented(t *testing.T) {
	text, _, _ := readReference(t)
	for _, name := range commonFlags {
		if !strings.Contains(text, "\n- `-"+name+"`") && !strings.Contains(text, "\n- `-"+name+" ") {
			t.Errorf("-%s is not explained", name)
		}
	}
}

func readReference(t *testing.T) (head, generated, tail string) {
	t.Helper()
	text, err := os.ReadFile(referencePage)
	if err != nil {
		t.Fatal(err)
	}
	head, rest, _ := strings.Cut(string(text), referenceBegin)
	generated, tail, ok := strings.Cut(rest, referenceEnd)
	if !ok {
		t.Fatalf("%s lacks %q or %q", referencePage, referenceBegin, referenceEnd)
	}
	return head, generated, tail
}

var escapeMarkdown = strings.NewReplacer(`\`, `\\`, "*", `\*`, "<", `\<`, "|", `\|`).Replace

// commandReference returns an index of the commands, and the help of each, as Markdown.
func commandReference() string {
	var groups []string
	var index, sections strings.Builder
	links := map[string][]string{}
	for _, cmd := range commands() {
		if links[cmd.group] == nil {
			groups = append(groups, cmd.group)
		}
		links[cmd.group] = append(links[cmd.group], fmt.Sprintf("[%s](#%[1]s)", cmd.name))
		writeReferenceSection(&sections, cmd)
	}
	index.WriteString("\n| purpose | commands |\n|---|---|\n")
	for _, group := range groups {
		fmt.Fprintf(&index, "| %s | %s |\n", group, strings.Join(links[group], ", "))
	}
	return index.String() + sections.String()
}

func writeReferenceSection(b *strings.Builder, cmd command) {
	fmt.Fprintf(b, "\n## %s\n\n    %s\n\n", cmd.name, usageOf(cmd))
	for line := range strings.Lines(flow(sentence(cmd.short) + "\n\n" + cmd.long)) {
		if !strings.HasPrefix(line, " ") {
			line = escapeMarkdown(line)
		}
		b.WriteString(line)
	}
	b.WriteString("\n")
	for line := range strings.Lines(cmd.example) {
		b.WriteString("    " + strings.TrimSpace(line) + "\n")
	}
	var list strings.Builder
	var common, settings []string
	daemons := config.New().Flags
	for _, f := range cmd.ownFlags() {
		switch same := daemons.Lookup(f.Name); {
		case f.Name == "dir", slices.Contains(commonFlags, f.Name) && strings.Contains(cmd.operands, "[-"+f.Name+"]"):
		case slices.Contains(commonFlags, f.Name):
			common = append(common, "`-"+f.Name+"`")
		case cmd.name != daemonName && same != nil && strings.HasSuffix(f.Usage, same.Usage):
			settings = append(settings, "`-"+f.Name+"`")
		default:
			usage, text := describeFlag(f)
			fmt.Fprintf(&list, "- `%s`: %s\n", usage, escapeMarkdown(strings.ReplaceAll(text, string(unbroken), " ")))
		}
	}
	if list.Len() > 0 {
		b.WriteString("\n" + list.String())
	}
	if cmd.settings {
		common = append(common, "[the daemon's flags](#daemon)")
	} else if len(settings) > 0 {
		common = append(common, "the [settings](#daemon) "+enumerate(settings))
	}
	var last []string
	if len(common) > 0 {
		last = append(last, "It also takes "+enumerate(common)+".")
	}
	if cmd.page != "" {
		last = append(last, fmt.Sprintf("See [%s.md](%s.md).", path.Base(cmd.page), cmd.page))
	}
	if len(last) > 0 {
		b.WriteString("\n" + strings.Join(last, " ") + "\n")
	}
}

// enumerate joins words as in "a, b and c".
func enumerate(words []string) string {
	last := len(words) - 1
	if last == 0 {
		return words[0]
	}
	return strings.Join(words[:last], ", ") + " and " + words[last]
}

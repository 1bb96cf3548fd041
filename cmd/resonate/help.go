package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"resonate/internal/daemon/config"
)

// overview is the help without a command. It fits a terminal of 24 lines, with the next prompt.
const overview = `resonate keeps folders the same on several machines, live, in both directions.

Share a folder:
    resonate invite -dir ~/shared                 on the first machine
    resonate join HOST:PORT CODE -dir ~/shared    on the second, as printed
    resonate web                                  manage it all in the browser

In a folder:
    resonate status            show its state, peers and problems
    resonate restore PATH      bring back a deleted or earlier version
    resonate conflicts         list and resolve conflicts
    resonate select DIR...     keep only some directories on this machine
    resonate offer MACHINE     share it with a machine that is paired already
    resonate remove DIR        stop syncing it for good; see also pause, start

Or try it on one machine, in two terminals:
    mkdir test1; resonate -dir test1 -port 1234 -peer localhost:4321
    mkdir test2; resonate -dir test2 -port 4321 -peer localhost:1234

Usage:
    resonate COMMAND [flags]   act on the folder that you are in
    resonate help all          list all commands, and the exit codes
    resonate help COMMAND      explain a command, with examples
`

// allTopic is the operand of help that lists all commands.
const allTopic = "all"

const usageLines = `Usage:
    resonate COMMAND [flags]     act on the folder that you are in
    resonate -dir DIR [flags]    run the daemon (flags: resonate help daemon)
    resonate help COMMAND        explain a command, with examples
`

const conventions = `Flags take one dash or two, before or after operands; "--" ends them. Each flag can also be set by an
environment variable (-history-age: RESONATE_HISTORY_AGE); the flag overrides it. Durations are written as
90s, 2h30m or 7d.

Exit codes: 0 done, 1 failed, 2 wrong usage, 3 not in sync or timed out, 4 locked by someone else, 5 no daemon.`

func helpCommand() command {
	return command{
		name:     "help",
		operands: "[COMMAND|all]",
		short:    "explain a command, or list all",
		example:  "resonate help restore",
		define: func(set *flag.FlagSet, c *call) action {
			return func(_ context.Context, operands []string) error {
				if len(operands) == 0 {
					return printOverview(c.Out)
				}
				if len(operands) == 1 && operands[0] == allTopic {
					return printAll(c.Out)
				}
				cmd, ok := find(commands(), operands[0])
				if !ok || len(operands) > 1 {
					return unknownCommand(strings.Join(operands, " "))
				}
				return printCommand(c.Out, cmd)
			}
		},
	}
}

// printOverview writes the help for resonate as a whole.
func printOverview(w io.Writer) error {
	_, err := io.WriteString(w, overview)
	return err
}

// printAll lists all commands, and what holds for all of them.
func printAll(w io.Writer) error {
	var b strings.Builder
	b.WriteString(usageLines)
	group := ""
	for _, cmd := range commands() {
		if cmd.group != group {
			group = cmd.group
			fmt.Fprintf(&b, "\n%s:\n", group)
		}
		b.WriteString(fill(cmd.short, fmt.Sprintf("    %-13s ", cmd.name), strings.Repeat(" ", 18)))
	}
	b.WriteString("\n" + flow(conventions))
	_, err := io.WriteString(w, b.String())
	return err
}

// printCommand writes the help for one command.
func printCommand(w io.Writer, cmd command) error {
	var b strings.Builder
	b.WriteString(fill("Usage: "+usageOf(cmd), "", "           ") + "\n" + fill(sentence(cmd.short), "", ""))
	if cmd.long != "" {
		b.WriteString("\n" + flow(cmd.long))
	}
	b.WriteString("\nExamples:\n")
	for line := range strings.Lines(cmd.example) {
		b.WriteString("    " + strings.TrimSpace(line) + "\n")
	}
	heading := "\nFlags:\n"
	for _, f := range cmd.ownFlags() {
		b.WriteString(heading)
		heading = ""
		writeFlag(&b, f)
	}
	if cmd.settings {
		b.WriteString("    and the daemon's flags (see: resonate help daemon)\n")
	}
	if cmd.page != "" {
		b.WriteString("\nIn the manual: docs/" + cmd.page + ".md\n")
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// helpWidth is the maximum length of a line of help: the width of a terminal.
const helpWidth = 80

// flow wraps the paragraphs of a text, and keeps indented lines.
func flow(text string) string {
	var b, paragraph strings.Builder
	end := func() {
		b.WriteString(fill(paragraph.String(), "", ""))
		paragraph.Reset()
	}
	for line := range strings.Lines(strings.TrimSpace(text) + "\n") {
		if line == "\n" || line[0] == ' ' {
			end()
			b.WriteString(line)
			continue
		}
		paragraph.WriteString(line)
	}
	end()
	return b.String()
}

// unbroken is a placeholder for a non-breaking space.
const unbroken = '\x1f'

// fill wraps a text at helpWidth. The first line has the prefix first, and the others next.
func fill(text, first, next string) string {
	var b strings.Builder
	line := first
	for i, word := range strings.Fields(text) {
		switch {
		case i == 0:
			line += word
		case utf8.RuneCountInString(line)+1+utf8.RuneCountInString(word) > helpWidth:
			b.WriteString(line + "\n")
			line = next + word
		default:
			line += " " + word
		}
	}
	if line != first {
		b.WriteString(line + "\n")
	}
	return strings.ReplaceAll(b.String(), string(unbroken), " ")
}

// usageOf returns a command's usage line. It omits the daemon's name, which is optional.
func usageOf(cmd command) string {
	usage := "resonate " + cmd.name
	if cmd.name == daemonName {
		usage = "resonate"
	}
	return strings.TrimSpace(usage + " " + cmd.operands)
}

// writeFlag writes a flag's name and argument, and its description below.
func writeFlag(b *strings.Builder, f *flag.Flag) {
	usage, text := describeFlag(f)
	fmt.Fprintf(b, "    %s\n%s", usage, fill(text, "        ", "        "))
}

// describeFlag returns a flag's name with its argument, and its description with its default, unless that is zero.
func describeFlag(f *flag.Flag) (usage, text string) {
	argument, text := flag.UnquoteUsage(f)
	if config.IsSwitch(f) {
		return "-" + f.Name, text
	}
	if f.DefValue != "" && f.DefValue != "0" && f.DefValue != "0s" {
		text += fmt.Sprintf(" (default%c%s)", unbroken, f.DefValue)
	}
	return "-" + f.Name + " " + strings.ToUpper(argument), text
}

func sentence(s string) string { return strings.ToUpper(s[:1]) + s[1:] + "." }

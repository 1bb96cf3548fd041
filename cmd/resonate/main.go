// Command resonate keeps one folder the same on two or more machines, live and in both directions. This package has
// the flags, the printing and the exit codes, with one file for each command. The logic is in the packages below
// internal.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/terminal"
)

func main() {
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // respect nohup(1)
		signals = append(signals, syscall.SIGHUP)
	}
	ctx, restore := signal.NotifyContext(context.Background(), signals...)
	context.AfterFunc(ctx, restore) // a second signal kills
	c := terminal.OfProcess()
	if len(os.Args) == 1 && terminal.OwnsWindow() {
		os.Exit(runByClick(ctx, c))
	}
	os.Exit(run(ctx, locate.ExpandArguments(os.Args[1:], c.Env("HOME")), c))
}

// runByClick opens the page after a double click on the program. The window closes with the process, so an error stays
// until the user has read it.
func runByClick(ctx context.Context, c console) int {
	code := run(ctx, []string{"web", "-open"}, c)
	if code != exitDone && ctx.Err() == nil {
		_, _ = terminal.Confirm(ctx, c, "Press Enter to close this window. ")
	}
	return code
}

// console is short for the type that every command takes.
type console = terminal.Console

// run runs one command line, without the program's name, and returns the exit code. Cancelling ctx stops the command.
func run(ctx context.Context, args []string, c console) int {
	err := dispatch(ctx, args, c)
	if err == nil {
		return exitDone
	}
	if err.Error() != "" { // a child command has reported its own error
		printError(c.Err, withHints(err, c.Env))
	}
	return exitCode(err)
}

// dispatch runs the command that args name. Without arguments it prints the help, and with only flags it runs the
// daemon.
func dispatch(ctx context.Context, args []string, c console) error {
	if len(args) == 0 {
		return printOverview(c.Out)
	}
	table := commands()
	name, rest := splitCommand(args, table)
	if name == "" {
		switch {
		case asksForHelp(rest):
			return printOverview(c.Out)
		case len(rest) == 1 && (rest[0] == "-version" || rest[0] == "--version"):
			name, rest = "version", nil
		default:
			name = daemonName
		}
	}
	cmd, ok := find(table, name)
	if !ok {
		if _, unknown := scanFlags(args, table); unknown != "" { // its value was taken for the command
			return failure.Usage{Command: daemonName, Cause: "unknown flag " + display.Name(unknown), Suggestion: nearestFlag(unknown, flagsOf(table))}
		}
		return unknownCommand(name)
	}
	if asksForHelp(rest) {
		return printCommand(c.Out, cmd)
	}
	flags, operands, tail := partition(rest, takesValue(cmd.flags()))
	runs := cmd.runs && tail != nil
	if runs {
		operands = append(operands, endOfFlags)
	}
	err := appOf(table, append(operands, tail...), c).Run(ctx, append([]string{"resonate", name}, flags...))
	if !cmd.settings && name != daemonName && name != "ignore" && name != "serve" { // those can start a new folder
		err = withoutMkdir(err)
	}
	if runs && name != "hooks" { // use exit codes that the child is unlikely to use
		return withChildExitCode(err)
	}
	return err
}

// otherWords has hints for the commands of other programs.
var otherWords = map[string]string{
	"share":   "to share a folder: resonate invite; with a machine that is paired already: resonate offer MACHINE",
	"pair":    "to pair a machine: resonate invite here, then resonate join there",
	"add":     "to sync a folder: resonate start DIR",
	"init":    "to sync a folder: resonate start DIR",
	"list":    "to list your folders: resonate status -all; the files of one: resonate tree",
	"ls":      "to list your folders: resonate status -all; the files of one: resonate tree",
	"folders": "to list your folders: resonate status -all",
	"devices": "to list your machines: resonate machines",
	"log":     "for who has changed what: resonate audit; for the daemon's log: resonate service logs",
	"logs":    "for the daemon's log: resonate service logs",
	"undo":    "to undo a change or a deletion: resonate restore PATH",
	"trash":   "to list deleted and replaced files: resonate history",
	"accept":  "to accept an offered folder: resonate offers accept; held changes: resonate held approve",
	"unshare": "to take a folder from one machine: resonate peers forget; to stop syncing it here: resonate remove",
	"gui":     "to open the page: resonate web -open",
}

// unknownCommand returns the error for an unknown command. Users often put a folder there.
func unknownCommand(name string) error {
	if hint := otherWords[name]; hint != "" && !locate.HasMarker(name) {
		return failure.Usage{Cause: "unknown command " + name, Remedy: hint}
	}
	if st, err := os.Stat(name); err == nil && st.IsDir() {
		return failure.Usage{Cause: "unknown command " + display.Name(name), Remedy: "to sync that folder: " + startAdvice(name)}
	}
	return failure.Usage{Cause: "unknown command " + display.Name(name), Suggestion: nearest(name, commandNames(commands()))}
}

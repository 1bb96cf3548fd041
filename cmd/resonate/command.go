package main

import (
	"context"
	"flag"
	"io"

	"resonate/internal/daemon/config"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
)

// daemonName is the command that runs when none is named.
const daemonName = "daemon"

// command is an entry of the command table, which drives dispatch, help and completion.
type command struct {
	group    string // its heading in help; set by the table
	name     string
	operands string   // as help shows them
	verbs    []string // what the first operand may be, for completion
	short    string   // one line
	page     string   // the manual's page on its subject: a path in docs, without .md
	example  string   // one command line per line
	long     string   // for help: paragraphs are wrapped, and indented lines are kept
	settings bool     // it takes the daemon's flags, too, which help does not list again
	alone    bool     // without a daemon it runs a temporary node, in a folder that passes and logins use
	runs     bool     // it runs a command that follows "--"; the "--" stays among its operands
	// takes checks the operands before the action runs, and may set -dir from them. It is optional.
	takes func(set *flag.FlagSet, operands []string) error
	// part says how a command line treats a path inside a folder. Without it, that is refused: see parts.go.
	part func(commandLine) partRule
	// define adds the command's flags to the set and returns what it does once they are parsed.
	define func(set *flag.FlagSet, c *call) action
}

// action runs a command.
type action func(ctx context.Context, operands []string) error

// prepare returns the command's flags, not yet parsed, and its action.
func (cmd command) prepare(c console) (*flag.FlagSet, action) {
	set := flag.NewFlagSet(cmd.name, flag.ContinueOnError)
	set.SetOutput(io.Discard) // errors are printed in one place, and so is help
	this := &call{console: c, cmd: cmd}
	do := cmd.define(set, this)
	return set, func(ctx context.Context, operands []string) error {
		if h, err := config.FindHomes(c.Env); err == nil && this.writesState(operands) { // else the command reports it
			if err := h.CheckUser(); err != nil {
				return err
			}
		}
		return explainAbsence(this, this.whenOpened(ctx, set, operands, do))
	}
}

// flags returns the command's flags, to be listed.
func (cmd command) flags() *flag.FlagSet {
	set, _ := cmd.prepare(console{Env: func(string) string { return "" }})
	return set
}

// ownFlags returns the flags that help and docs/commands.md list for the command: all except the daemon's.
func (cmd command) ownFlags() []*flag.Flag {
	var own []*flag.Flag
	daemons := config.New().Flags
	cmd.flags().VisitAll(func(f *flag.Flag) {
		if !cmd.settings || f.Name == "dir" || daemons.Lookup(f.Name) == nil {
			own = append(own, f)
		}
	})
	return own
}

// commands is the table, in the order in which help lists it.
func commands() []command {
	var table []command
	group := func(name string, commands ...command) {
		for _, cmd := range commands {
			cmd.group = name
			table = append(table, cmd)
		}
	}
	group("Start",
		inviteCommand(),
		joinCommand(),
		startCommand(),
		syncCommand(),
		webCommand(),
		trayCommand(),
		demoCommand(),
		helpCommand(),
	)
	group("Inspect",
		statusCommand(),
		whyCommand(),
		waitCommand(),
		checkCommand(),
		versionCommand(),
	)
	group("Undo",
		historyCommand(),
		restoreCommand(),
		heldCommand(),
		conflictsCommand(),
	)
	group("Control",
		selectCommand(),
		ignoreCommand(),
		pauseCommand(),
		resumeCommand(),
		stopCommand(),
		removeCommand(),
		configCommand(),
		serviceCommand(),
		desktopCommand(),
	)
	group("Other machines",
		machinesCommand(),
		peersCommand(),
		offerCommand(),
		offersCommand(),
		devicesCommand(),
		storeCommand(),
	)
	group("For operators",
		daemonCommand(),
		hostCommand(),
		relayCommand(),
		witnessCommand(),
		clusterCommand(),
		selftestCommand(),
		auditCommand(),
		treeCommand(),
		lostCommand(),
		pinCommand(),
		unpinCommand(),
		leaveCommand(),
		forgetFolderCommand(),
		serveCommand(),
		fileManagerCommand(),
	)
	group("For scripts",
		lockCommand(),
		unlockCommand(),
		locksCommand(),
		eventsCommand(),
		hooksCommand(),
		onChangeCommand(),
		electCommand(),
		runOnceCommand(),
		clientsCommand(),
		completionCommand(),
	)
	return table
}

func find(table []command, name string) (command, bool) {
	for _, cmd := range table {
		if cmd.name == name {
			return cmd, true
		}
	}
	return command{}, false
}

// noOperands refuses operands for a command that takes none.
func noOperands(set *flag.FlagSet, operands []string) error {
	if len(operands) > 0 {
		return failure.Usage{Command: set.Name(), Cause: "unexpected operand " + display.Name(operands[0])}
	}
	return nil
}

// folderOperand lets a command without other operands take a directory, or a file in a folder, in place of -dir.
func folderOperand(set *flag.FlagSet, operands []string) error {
	dir := set.Lookup("dir").Value
	if len(operands) != 1 || dir.String() != "" {
		return noOperands(set, operands)
	}
	if _, inside := folderAround(operands[0]); !inside && locate.CheckDirectory(operands[0]) != nil {
		cause := "unexpected operand " + display.Name(operands[0]) + ": it is not a readable directory"
		return failure.Usage{Command: set.Name(), Cause: cause}
	}
	return dir.Set(operands[0])
}

package main

import (
	"cmp"
	"flag"
	"slices"
	"strings"

	"resonate/internal/daemon/config"
)

// endOfFlags ends the flags, and begins the command line of another command.
const endOfFlags = "--"

// partition splits args into flags with their values, operands, and the tail after "--". tail is not nil if there is a
// "--".
func partition(args []string, takesValue func(name string) bool) (flags, operands, tail []string) {
	for i := 0; i < len(args); i++ {
		arg := args[i]
		name, isFlag := flagName(arg)
		switch {
		case arg == endOfFlags:
			return flags, operands, append([]string{}, args[i+1:]...)
		case !isFlag:
			operands = append(operands, arg)
		case !strings.Contains(arg, "=") && takesValue(name) && i+1 < len(args):
			flags = append(flags, arg, args[i+1])
			i++
		default:
			flags = append(flags, arg)
		}
	}
	return flags, operands, nil
}

// flagName returns the name in -name, --name and -name=value. A lone "-" is an operand.
func flagName(arg string) (string, bool) {
	if len(arg) < 2 || arg[0] != '-' {
		return "", false
	}
	name, _, _ := strings.Cut(strings.TrimPrefix(arg[1:], "-"), "=")
	return name, true
}

// takesValue reports for each flag whether it takes the next argument. An unknown flag does not.
func takesValue(set *flag.FlagSet) func(name string) bool {
	return func(name string) bool {
		f := set.Lookup(name)
		return f != nil && !config.IsSwitch(f)
	}
}

// splitCommand removes the command's name, the first operand, from args. A test ensures that a flag takes a value in
// all commands or in none, so this works before the command is known.
func splitCommand(args []string, table []command) (name string, rest []string) {
	i, _ := scanFlags(args, table)
	if i >= len(args) || args[i] == endOfFlags {
		return "", args
	}
	return args[i], slices.Concat(args[:i], args[i+1:])
}

// scanFlags reads the flags with which args begin. It returns where they end, and the first one that no command has.
func scanFlags(args []string, table []command) (end int, unknown string) {
	known := flagsOf(table)
	for ; end < len(args) && args[end] != endOfFlags; end++ {
		name, isFlag := flagName(args[end])
		if !isFlag {
			break
		}
		if valued, ok := known[name]; !ok {
			unknown = cmp.Or(unknown, args[end])
		} else if valued && !strings.Contains(args[end], "=") {
			end++
		}
	}
	return end, unknown
}

// flagsOf returns the flags of all commands, and whether each takes a value.
func flagsOf(table []command) map[string]bool {
	valued := map[string]bool{"h": false, "help": false, "version": false}
	for _, cmd := range table {
		cmd.flags().VisitAll(func(f *flag.Flag) { valued[f.Name] = !config.IsSwitch(f) })
	}
	return valued
}

// asksForHelp reports whether -h or -help is among the flags.
func asksForHelp(args []string) bool {
	for _, arg := range args {
		if arg == endOfFlags {
			return false
		}
		if name, isFlag := flagName(arg); isFlag && (name == "h" || name == "help") {
			return true
		}
	}
	return false
}

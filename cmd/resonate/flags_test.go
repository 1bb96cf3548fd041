package main

import (
	"context"
	"flag"
	"reflect"
	"strings"
	"testing"

	"github.com/urfave/cli/v3"

	"resonate/internal/daemon/config"
)

// parse reads a command line into set, as that of a command, and returns the operands.
func parse(set *flag.FlagSet, args []string, env func(string) string) ([]string, error) {
	flags, operands, tail := partition(args, takesValue(set))
	cmd := command{name: "x"}.forCLI(set, map[string]string{}, env, func(context.Context) error { return nil })
	app := appOf(nil, nil, console{})
	app.Commands = []*cli.Command{cmd}
	return append(operands, tail...), app.Run(context.Background(), append([]string{"resonate", "x"}, flags...))
}

func TestParse(t *testing.T) {
	rows := []struct {
		name     string
		args     string
		env      map[string]string
		operands []string
		dir      string
		json     bool
	}{
		{name: "flags first", args: "-dir d -json p", operands: []string{"p"}, dir: "d", json: true},
		{name: "flags last", args: "p q -json --dir=d", operands: []string{"p", "q"}, dir: "d", json: true},
		{name: "between", args: "p -dir d q", operands: []string{"p", "q"}, dir: "d"},
		{name: "dashes end flags", args: "p -- -json -dir", operands: []string{"p", "-json", "-dir"}},
		{name: "a value that looks like the end", args: "-dir -- p", operands: []string{"p"}, dir: "--"},
		{name: "a lone dash", args: "- -json", operands: []string{"-"}, json: true},
		{name: "switch with a value", args: "-json=false p", operands: []string{"p"}, env: map[string]string{"RESONATE_JSON": "true"}},
		{name: "variable", args: "p", operands: []string{"p"}, dir: "e", env: map[string]string{"RESONATE_DIR": "e"}},
		{name: "flag over variable", args: "-dir d", dir: "d", env: map[string]string{"RESONATE_DIR": "e"}},
	}
	for _, row := range rows {
		set := flag.NewFlagSet("x", flag.ContinueOnError)
		var c call
		c.folderFlags(set)
		operands, err := parse(set, strings.Fields(row.args), func(name string) string { return row.env[name] })
		if err != nil {
			t.Errorf("%s: %v", row.name, err)
			continue
		}
		if !reflect.DeepEqual(operands, row.operands) || c.dir != row.dir || c.asJSON != row.json {
			t.Errorf("%s: got operands %q, dir %q, json %v; want %q, %q, %v", row.name, operands, c.dir, c.asJSON, row.operands, row.dir, row.json)
		}
	}
}

func TestUnknownFlag(t *testing.T) {
	rows := map[string]string{
		"-dir d -peers a:1": "-peers", "--prot=1 x": "--prot=1", "-dir -peers": "", "-json status -nope": "", "-- -nope": "", "-h x": "",
	}
	for args, want := range rows {
		if _, got := scanFlags(strings.Fields(args), commands()); got != want {
			t.Errorf("%q: got %q, want %q", args, got, want)
		}
	}
}

func TestSplitCommand(t *testing.T) {
	rows := []struct{ args, name, rest string }{
		{"status -json", "status", "-json"},
		{"-dir d status", "status", "-dir d"},
		{"-dir=d -json status p", "status", "-dir=d -json p"},
		{"-dir status", "", "-dir status"},
		{"-dir d -peer a:1 -fresh", "", "-dir d -peer a:1 -fresh"},
		{"-- status", "", "-- status"},
	}
	for _, row := range rows {
		name, rest := splitCommand(strings.Fields(row.args), commands())
		if got := strings.Join(rest, " "); name != row.name || got != row.rest {
			t.Errorf("%q: got %q and %q, want %q and %q", row.args, name, got, row.name, row.rest)
		}
	}
}

// splitCommand must know which flags take a value before it knows the command.
func TestFlagsTakeValuesAlike(t *testing.T) {
	first := map[string]string{}
	valued := map[string]bool{}
	for _, cmd := range commands() {
		cmd.flags().VisitAll(func(f *flag.Flag) {
			if by, ok := first[f.Name]; ok && valued[f.Name] == config.IsSwitch(f) {
				t.Errorf("-%s takes a value in one of %s and %s, and none in the other", f.Name, by, cmd.name)
			}
			first[f.Name], valued[f.Name] = cmd.name, !config.IsSwitch(f)
		})
	}
}

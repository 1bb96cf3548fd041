package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"resonate/cmd/resonate/internal/lockrun"
	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/runner"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/terminal"
)

// A call is one run of a command, with the values of the flags that many commands have.
type call struct {
	console
	cmd     command
	dir     string
	asJSON  bool
	verbose bool
	began   time.Time // a time limit counts from here, since it includes the wait for the service

	gitignore *bool // nil: the flag is not given
	way       wayFlags
}

// dirFlag adds -dir, the folder that a command acts on.
func (c *call) dirFlag(set *flag.FlagSet) {
	set.StringVar(&c.dir, "dir", "", "the synced `folder`; by default the one that contains the working directory")
}

func (c *call) jsonFlag(set *flag.FlagSet) { set.BoolVar(&c.asJSON, "json", false, "print JSON") }

// verboseFlag adds -v, for a command that says less on a terminal.
func (c *call) verboseFlag(set *flag.FlagSet) {
	set.BoolVar(&c.verbose, "v", false, "print all details, also on a terminal")
}

// brief reports whether the output is for a person who has not asked for details.
func (c *call) brief() bool { return !c.verbose && terminal.Is(c.Out) }

// folderFlags adds -dir and -json.
func (c *call) folderFlags(set *flag.FlagSet) {
	c.dirFlag(set)
	c.jsonFlag(set)
}

// usage returns the error for a wrong command line.
func (c *call) usage(cause string) error { return failure.Usage{Command: c.cmd.name, Cause: cause} }

// warn prints the warnings that are not empty.
func (c *call) warn(warnings ...string) {
	for _, warning := range warnings {
		if warning != "" {
			fmt.Fprintf(c.Err, "resonate: %s\n", warning)
		}
	}
}

// warnIfSilent warns when a daemon has not answered for a while. Call answered when it has.
func (c *call) warnIfSilent() (answered func() bool) {
	return time.AfterFunc(locate.AnswerTime, func() {
		c.warn("still waiting for the daemon of " + display.Name(c.dir) + "; it may be suspended, or its disk may hang")
	}).Stop
}

// verb splits one of the command's verbs from the operands. If they begin with none, the first verb applies.
func (c *call) verb(operands []string) (verb string, rest []string) {
	if len(operands) > 0 && slices.Contains(c.cmd.verbs, operands[0]) {
		return operands[0], operands[1:]
	}
	return c.cmd.verbs[0], operands
}

// writesState reports whether this process may write to the user's state or configuration. The other commands only read
// them or ask a daemon, or they first claim a folder, which checks whose it is.
func (c *call) writesState(operands []string) bool {
	if len(c.cmd.verbs) > 0 {
		if verb, _ := c.verb(operands); slices.Contains(strings.Fields("list show check status logs"), verb) {
			return false
		}
	}
	return c.cmd.settings || slices.Contains(strings.Fields("daemon desktop forget-folder hooks host machines offer offers relay remove serve tray web witness"), c.cmd.name)
}

// parseTime parses the value of the flag with that name.
func (c *call) parseTime(name, value string) (time.Time, error) {
	t, err := config.ParseTime(value, time.Now())
	if err != nil {
		return t, c.usage(fmt.Sprintf("invalid value %q for -%s: %v", value, name, err))
	}
	return t, nil
}

// findFolder replaces c.dir with the absolute path of the folder that the command acts on.
func (c *call) findFolder() (err error) {
	c.dir, err = locate.Folder(c.dir)
	return err
}

// withDaemon calls findFolder, and hands the folder's daemon to do.
func (c *call) withDaemon(ctx context.Context, do func(*control.Client) error) error {
	return c.withNode(ctx, func() bool { return c.cmd.alone && c.usedByPasses() }, do)
}

// withAnyNode is withDaemon that runs a temporary node for any synced folder that is stopped.
func (c *call) withAnyNode(ctx context.Context, do func(*control.Client) error) error {
	return c.withNode(ctx, func() bool { return locate.HasMarker(c.dir) }, do)
}

// withNode is withDaemon. If the folder is stopped, temporary says whether to run a node for do.
func (c *call) withNode(ctx context.Context, temporary func() bool, do func(*control.Client) error) error {
	if err := c.findFolder(); err != nil {
		return err
	}
	explained := func(client *control.Client) error { return lockrun.ExplainNoMajority(ctx, client, do(client)) }
	err := locate.WithDaemon(ctx, c.dir, explained)
	if !locate.IsStopped(err) || !temporary() {
		return err
	}
	f, err := runner.Open(c.dir, nil, runner.Command, c.Env)
	if err != nil {
		return err
	}
	return f.WithNode(ctx, c.console, explained)
}

// redialPause is the time between two tries to reach a daemon that is expected.
const redialPause = 100 * time.Millisecond

// usedByPasses reports whether the folder has no daemon of its own, because passes and logins sync it.
func (c *call) usedByPasses() bool {
	h, err := config.FindHomes(c.Env)
	return err == nil && h.UsedByPasses(c.dir, c.Env("HOME"))
}

// withPaths is withDaemon for operands that are paths in the folder.
func (c *call) withPaths(ctx context.Context, operands []string, do func([]string, *control.Client) error) error {
	return c.withDaemon(ctx, func(client *control.Client) error {
		var paths []string
		for _, operand := range operands {
			path, err := locate.Path(c.dir, operand)
			if err != nil {
				return err
			}
			paths = append(paths, path)
		}
		return do(paths, client)
	})
}

// withPath is withPaths for at most one operand. Without one, the path is "", the whole folder.
func (c *call) withPath(ctx context.Context, operands []string, do func(string, *control.Client) error) error {
	if len(operands) > 1 {
		return c.usage("one path at most")
	}
	return c.withPaths(ctx, operands, func(paths []string, client *control.Client) error {
		return do(cmp.Or(paths...), client)
	})
}

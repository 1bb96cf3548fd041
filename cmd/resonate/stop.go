package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"strings"

	"resonate/internal/control"
	"resonate/internal/daemon/admin"
	"resonate/internal/daemon/config"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
)

func stopCommand() command {
	return command{
		name:     "stop",
		operands: "[FOLDER] [-all]",
		short:    "stop a folder temporarily",
		page:     "service",
		example:  "resonate stop ~/shared",
		long: `The folder stays stopped until you run resonate start, or its service restarts. If changes are
still only on this machine, stop says how many.`,
		part: always(meansFolder),
		define: func(set *flag.FlagSet, c *call) action {
			c.dirFlag(set)
			all := set.Bool("all", false, "stop all your folders")
			return func(ctx context.Context, operands []string) error {
				if *all {
					return withAll(c, operands, func(m *admin.Manager) error { return stopAll(ctx, c, m) })
				}
				if waited, err := stopWaiting(ctx, c, operands); err != nil || waited {
					return err
				}
				if err := folderOperand(set, operands); err != nil {
					return err
				}
				return c.withDaemon(ctx, func(client *control.Client) error {
					answered := c.warnIfSilent()
					left := admin.PrepareStop(ctx, client, func() {
						answered()
						c.warn("uploading the last changes to the store")
					})
					answered()
					defer c.warnIfSilent()()
					if err := client.Stop(ctx); err != nil {
						return failure.New("stop the daemon", err, admin.StopAdvice)
					}
					defer warnLeftovers(c, c.dir, left)
					return printStopped(c, c.dir)
				})
			}
		},
	}
}

// warnLeftovers says what a stopped folder has not sent or uploaded, and which programs were using its mount.
func warnLeftovers(c *call, top string, left admin.Leftovers) {
	if len(left.Programs) > 0 {
		c.warn(display.Name(top)+": the mount was in use by "+display.Text(strings.Join(left.Programs, ", ")),
			"what they have written is in the folder; they get errors until they open their files again after the next start")
	}
	if left.Unsent != "" {
		c.warn(display.Name(top) + ": " + left.Unsent + "; nothing is sent until the folder syncs again")
	}
	if left.Lacking != "" {
		c.warn(display.Name(top)+": "+display.Text(left.Lacking), "to upload it, start the folder again, or run resonate sync; if it is paused, also resume it")
	}
}

const stopIsTemporary = "this is temporary: started folders sync again when their service restarts, as at your next login; to stop for longer, use resonate pause or resonate remove"

func printStopped(c *call, top string) error {
	_, err := fmt.Fprintf(c.Out, "stopped %s; start it with: %s\n%s\n", display.Name(top), startAdvice(top), stopIsTemporary)
	return err
}

// stopWaiting stops a folder that the host is trying to open. It may be missing. It reports whether that was all.
func stopWaiting(ctx context.Context, c *call, operands []string) (bool, error) {
	h, err := config.FindHomes(c.Env)
	if err != nil || len(operands) > 1 || len(operands) == 1 && c.dir != "" {
		return false, nil
	}
	top, _ := locate.Enclosing(".")
	if named := cmp.Or(c.dir, cmp.Or(operands...)); named != "" {
		top, _ = locate.Abs(named) // the command reports that later
	}
	if waited, err := admin.New(h, c.Env).StopWaiting(ctx, top); err != nil || !waited || locate.Running(ctx, top) {
		return false, err
	}
	return true, printStopped(c, top)
}

func stopAll(ctx context.Context, c *call, m *admin.Manager) error {
	for _, o := range m.PrepareStopAll(ctx) {
		defer warnLeftovers(c, o.Path, o.Left)
	}
	others, hostRan, err := m.StopAll(ctx)
	if hostRan {
		fmt.Fprintln(c.Out, "stopped the host and its folders; start them with: resonate start -all\n"+stopIsTemporary)
	}
	if err != nil || hostRan && len(others) == 0 {
		return err
	}
	return printOutcomes(c, others, func(admin.Outcome) string { return "stopped\n" })
}

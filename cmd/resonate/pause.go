package main

import (
	"cmp"
	"context"
	"flag"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/admin"
	"resonate/internal/daemon/config"
)

func pauseCommand() command {
	return command{
		name:     "pause",
		operands: "[-all] [-for T] [-json]",
		short:    "pause syncing, until resume or for a time",
		page:     "service",
		example:  "resonate pause -for 2h",
		long:     `Changes are synced after the pause. A restart does not end it.`,
		takes:    folderOperand,
		part:     always(meansFolder),
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			var length config.Duration
			set.Var(&length, "for", "resume after this `time`")
			all := set.Bool("all", false, "pause all your running folders")
			return func(ctx context.Context, operands []string) error {
				if *all {
					return withAll(c, operands, func(m *admin.Manager) error {
						paused, err := m.PauseAll(ctx, time.Duration(length))
						return cmp.Or(err, printOutcomes(c, paused, func(o admin.Outcome) string {
							return "paused" + untilWords(*o.Paused, time.Local) + " -all\n"
						}))
					})
				}
				return c.withDaemon(ctx, func(client *control.Client) error {
					p, err := control.Pause(ctx, client, time.Duration(length))
					if err != nil {
						return err
					}
					return c.print(p, "paused"+untilWords(p, time.Local)+"\n")
				})
			}
		},
	}
}

// untilWords describes when a pause ends.
func untilWords(p control.Paused, zone *time.Location) string {
	if p.Until == nil {
		return "; to continue: resonate resume"
	}
	return " until " + p.Until.In(zone).Format(time.DateTime) + "; to continue earlier: resonate resume"
}

func resumeCommand() command {
	return command{
		name:     "resume",
		operands: "[-all] [-json]",
		short:    "resume syncing after a pause",
		page:     "service",
		example:  "resonate resume",
		long:     `It also retries failed SSH logins, with this shell's ssh agent.`,
		takes:    folderOperand,
		part:     always(meansFolder),
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			all := set.Bool("all", false, "resume all your running folders")
			return func(ctx context.Context, operands []string) error {
				if *all {
					return withAll(c, operands, func(m *admin.Manager) error {
						resumed, err := m.ResumeAll(ctx)
						for i, o := range resumed {
							resumed[i].Err = cmp.Or(o.Err, c.handShell(ctx, o.Path, nil))
						}
						return cmp.Or(err, printOutcomes(c, resumed, func(o admin.Outcome) string { return resumedWords(o.WasPaused) }))
					})
				}
				return c.withDaemon(ctx, func(client *control.Client) error {
					if err := c.handShell(ctx, c.dir, nil); err != nil {
						return err
					}
					was, err := control.Resume(ctx, client)
					if err != nil {
						return err
					}
					return c.print(map[string]bool{"was_paused": was}, resumedWords(was))
				})
			}
		},
	}
}

func resumedWords(wasPaused bool) string {
	if wasPaused {
		return "resumed\n"
	}
	return "it was not paused\n"
}

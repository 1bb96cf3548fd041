package main

import (
	"cmp"
	"context"
	"flag"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/host"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/pkg/timers"
)

// The host reports that it is ready before its folders are open. Until then they look stopped, so commands wait.

// openingTime is how long a command without a time limit of its own waits for the host to open a folder.
const openingTime = time.Minute

// whenOpened runs do once the host has opened the folders that a command line is about, or the time is up.
func (c *call) whenOpened(ctx context.Context, set *flag.FlagSet, operands []string, do action) error {
	c.began = time.Now()
	limit, opening, warned := c.openingLimit(set), c.openingTest(set, operands), false
	for opening(ctx) {
		waited := time.Since(c.began)
		if limit > 0 && waited >= limit {
			err := do(ctx, operands) // it may need no daemon
			if locate.IsStopped(err) {
				err = failure.New("wait for the service to open the folder", timedOut(control.ErrTimeout, config.Duration(limit)), "see: resonate service logs")
				if c.cmd.runs && slices.Contains(operands, endOfFlags) {
					return withChildExitCode(err)
				}
			}
			return err
		}
		if waited >= locate.AnswerTime && !warned {
			c.warn("waiting for the service to open the folder")
			warned = true
		}
		if err := timers.Sleep(ctx, redialPause); err != nil {
			return err
		}
	}
	return do(ctx, operands)
}

// openingLimit returns how long a command waits for the host. 0 means for ever.
func (c *call) openingLimit(set *flag.FlagSet) time.Duration {
	name := map[string]string{"wait": "timeout", "sync": "timeout", "lock": "wait"}[c.cmd.name]
	if f := set.Lookup(name); f != nil && f.Value.String() != f.DefValue {
		return time.Duration(*f.Value.(*config.Duration))
	}
	return openingTime
}

// openingTest returns a function that reports whether the host is opening a folder that a command line is about.
func (c *call) openingTest(set *flag.FlagSet, operands []string) func(context.Context) bool {
	never := func(context.Context) bool { return false }
	all := set.Lookup("all") != nil && set.Lookup("all").Value.String() == "true"
	if slices.Contains([]string{daemonName, "stop", "service"}, c.cmd.name) || all && c.cmd.name == "status" {
		return never // these run, end or show the opening
	}
	if c.cmd.name == "machines" || all {
		return func(ctx context.Context) bool {
			return c.hostHas(ctx, func(f host.Folder) bool { return f.State == host.Starting })
		}
	}
	if set.Lookup("dir") == nil {
		return never
	}
	named := set.Lookup("dir").Value.String()
	if len(operands) == 1 && c.cmd.takesFolder() {
		named = cmp.Or(named, operands[0])
	}
	top, err := locate.Folder(named)
	if err != nil { // the command reports it
		return never
	}
	return func(ctx context.Context) bool { return c.isOpening(ctx, top) }
}

// isOpening reports whether the host is opening the folder top, at its start or with new settings.
func (c *call) isOpening(ctx context.Context, top string) bool {
	return !locate.Running(ctx, top) && c.hostHas(ctx, func(f host.Folder) bool {
		return (f.State == host.Starting || f.State == host.Running) && locate.RealPath(f.Path) == locate.RealPath(top)
	})
}

// hostHas reports whether the host has a matching folder.
func (c *call) hostHas(ctx context.Context, match func(host.Folder) bool) bool {
	h, err := config.FindHomes(c.Env)
	if err != nil {
		return false
	}
	hosted, _ := host.Of(h).Status(ctx) // there may be no host
	return slices.ContainsFunc(hosted.Folders, match)
}

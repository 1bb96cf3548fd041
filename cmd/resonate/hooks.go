package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/child"
	"resonate/internal/daemon/config"
	"resonate/internal/daemon/hooks"
	"resonate/internal/folder"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/health"
	"resonate/internal/ui/locate"
)

func hooksCommand() command {
	return command{
		name:     "hooks",
		operands: "[list|add NAME [-path PATH] [-timeout T] -- CMD...|remove NAME] [-json]",
		verbs:    []string{"list", "add", "remove"},
		short:    "have the daemon run a command when files change",
		page:     "advanced/web-servers",
		example:  "resonate hooks add reload -path conf -- nginx -s reload",
		long: `CMD runs in the folder, on this machine only, a second after changes from any machine have ended. It
also runs when the hook is new, and after a start if files have changed. It never runs twice at once, and must not
write below PATH. If it fails, it is retried, and resonate status shows its output.

CMD has the daemon's environment. If it is a script in the folder, every member can change it.`,
		runs: true,
		part: always(meansFolder),
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			path := set.String("path", "", "run only for changes at or below this `path`")
			timeout := config.Duration(time.Minute)
			set.Var(&timeout, "timeout", "stop the command after this `time`, which counts as a failure")
			return func(ctx context.Context, operands []string) error {
				operands, argv, err := splitRun(c, operands)
				if err != nil {
					return err
				}
				verb, names := c.verb(operands)
				if verb == "list" && len(names) > 0 || verb != "list" && len(names) != 1 || (verb == "add") != (argv != nil) {
					return c.usage("want list, add NAME -- CMD, or remove NAME")
				}
				state, err := hooksState(ctx, c)
				switch {
				case err != nil:
					return err
				case verb == "list":
					return listHooks(ctx, c, state)
				case verb == "add":
					err = addHook(c, state, hooks.Hook{Name: names[0], Path: *path, Command: argv, Seconds: time.Duration(timeout).Seconds()})
				default:
					err = hooks.Remove(state, names[0])
				}
				if errors.Is(err, control.ErrNotFound) {
					return failure.New("", err, "list the hooks with: resonate hooks")
				} else if err != nil {
					return err
				}
				return announceHook(ctx, c, map[string]string{"add": "added", "remove": "removed"}[verb], names[0])
			}
		},
	}
}

// hooksState returns the state directory that has the folder's hooks.
func hooksState(ctx context.Context, c *call) (string, error) {
	if err := c.findFolder(); err != nil {
		return "", err
	}
	if folder.IsPortable(c.dir) {
		return "", failure.New(display.Name(c.dir), errors.New("a carried folder has no hooks"), "run the command after resonate sync")
	}
	return findState(ctx, c)
}

func addHook(c *call, state string, h hooks.Hook) (err error) {
	if h.Path != "" {
		if h.Path, err = locate.Path(c.dir, h.Path); err != nil {
			return err
		}
	}
	if _, err := child.FindIn(c.dir, h.Command); err != nil {
		c.warn(err.Error() + "; the hook fails until that is corrected")
	}
	return hooks.Add(state, h)
}

// announceHook has the daemon read the hooks, and prints what was done with one of them.
func announceHook(ctx context.Context, c *call, done, name string) error {
	err := locate.WithDaemon(ctx, c.dir, func(client *control.Client) error { return control.ReloadHooks(ctx, client) })
	if err != nil && !errors.Is(err, control.ErrNoDaemon) {
		return err
	}
	if done == "added" && !locate.HasDaemon(ctx, c.dir) {
		c.warn("hooks run only in a daemon; start it with: " + startAdvice(c.dir))
	}
	return c.print(map[string]string{done: name}, done+": "+name+"\n")
}

// A listedHook is a hook, with its state if the daemon runs.
type listedHook struct {
	hooks.Hook
	Status *control.Hook `json:"status,omitempty"`
}

func listHooks(ctx context.Context, c *call, state string) error {
	all, err := hooks.List(state)
	if err != nil {
		return err
	}
	var list []listedHook
	running := cmp.Or(locate.Daemon(ctx, c.dir), new(control.Status)).Hooks
	for _, h := range all {
		one := listedHook{Hook: h}
		if i := slices.IndexFunc(running, func(r control.Hook) bool { return r.Name == h.Name }); i >= 0 {
			one.Status = &running[i]
		}
		list = append(list, one)
	}
	return printList(c, list, "no hooks\n", func(h listedHook) string {
		return fmt.Sprintf("%s  for %s: %s\n      %s", h.Name, display.Name(cmp.Or(h.Path, ".")), display.Text(display.CommandLine(h.Command)), hookState(h.Status))
	})
}

// hookState describes the state of a hook, which is nil without a daemon. Further lines are indented.
func hookState(h *control.Hook) string {
	switch {
	case h == nil:
		return "no daemon runs it"
	case h.Error != "":
		return strings.ReplaceAll(display.Lines(strings.TrimSpace("failed: "+h.Error+"\n"+h.Output)), "\n", "\n        ")
	case h.State == "waiting":
		return "waiting for changes to be complete"
	case h.State == "running":
		return h.State
	case h.Ended.IsZero():
		return "up to date"
	}
	return "up to date; it ran " + display.Span(time.Since(h.Ended)) + " ago"
}

func renderFailedHooks(b *strings.Builder, failed []control.Hook) {
	for _, h := range failed {
		fmt.Fprintf(b, "\nhook %s\n      %s\n      %s\n", display.Name(h.Name), hookState(&h), health.HookRemedy)
	}
}

// waitingHooks returns a line for each hook that waits for changes, which an open file can delay for long.
func waitingHooks(s control.Status) (lines []string) {
	for _, h := range s.Hooks {
		if h.State == "waiting" {
			lines = append(lines, "hook "+display.Name(h.Name)+": it runs when the changes to its files are complete")
		}
	}
	return lines
}

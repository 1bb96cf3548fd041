package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/engine/replica"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/locate"
	"resonate/internal/ui/terminal"
)

func checkCommand() command {
	return command{
		name:     "check",
		operands: "[-read] [-repair] [-json]",
		short:    "compare the folder with resonate's index of it",
		page:     "history",
		example:  "resonate check -read",
		long: `Exits with 1 if there are differences. It changes nothing without -repair. A running folder keeps
syncing meanwhile.`,
		takes: folderOperand,
		part:  always(meansFolder),
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			var o control.CheckOptions
			set.BoolVar(&o.Read, "read", false, "read every file, and compare its content with the synced version")
			set.BoolVar(&o.Repair, "repair", false, "repair the differences; no user data is lost")
			return func(ctx context.Context, operands []string) error {
				p := &checkPrinter{out: c.Out}
				_, p.screen = terminal.LogOutput(c.Err)
				if c.asJSON {
					p.list = &jsonList{w: c.Out, prefix: "  ", before: "{\n  \"differences\": "}
				}
				err := checkFolder(ctx, c, o, p.report)
				p.clear()
				if err != nil {
					return err
				}
				return p.end(o)
			}
		},
	}
}

// checkFolder has the daemon check the folder, or checks it in this process if none runs.
func checkFolder(ctx context.Context, c *call, o control.CheckOptions, report func(control.CheckReport) error) error {
	err := c.withDaemon(ctx, func(client *control.Client) error { return client.Check(ctx, o, report) })
	if !locate.IsStopped(err) || !locate.HasMarker(c.dir) {
		return err
	}
	h, err := config.FindHomes(c.Env)
	if err != nil {
		return err
	}
	log := slog.New(terminal.NewHandler(c.Err, slog.LevelWarn))
	return replica.CheckAlone(ctx, replica.Options{Dir: c.dir, StateHome: h.State, Log: log}, o, report)
}

// A checkPrinter prints differences as they are found, and the progress on a terminal.
type checkPrinter struct {
	out    io.Writer
	screen *terminal.Screen // nil: no terminal
	list   *jsonList        // nil for text output
	sum    control.CheckSummary
}

func (p *checkPrinter) report(r control.CheckReport) error {
	switch {
	case r.Progress != nil && p.screen != nil:
		p.screen.Draw(display.StatusLine(control.Status{Progress: r.Progress}, p.screen.Width()))
	case r.Summary != nil:
		p.sum = *r.Summary
	case r.Difference != nil:
		p.clear()
		if p.list != nil {
			return p.list.add(*r.Difference)
		}
		_, err := io.WriteString(p.out, renderDifference(*r.Difference))
		return err
	}
	return nil
}

// clear erases the progress line.
func (p *checkPrinter) clear() {
	if p.screen != nil {
		p.screen.Draw("")
	}
}

// end prints the summary. It returns an error if differences remain.
func (p *checkPrinter) end(o control.CheckOptions) error {
	if err := p.printSummary(); err != nil {
		return err
	}
	left := p.sum.Differences - p.sum.Repaired
	if left == 0 {
		return nil
	}
	remedy := "repair with: resonate check -repair"
	if o.Read {
		remedy += " -read"
	}
	if o.Repair {
		remedy = "fix the remaining differences listed above, then check again"
	}
	return failure.New("check", errors.New(display.Count(left, "difference", "differences")+" found"), remedy)
}

func (p *checkPrinter) printSummary() error {
	if p.list != nil {
		return p.endJSON()
	}
	s := p.sum
	text := fmt.Sprintf("checked %s, %s, %s", display.Count(s.Files, "file", "files"), display.Count(s.Directories, "directory", "directories"),
		display.Count(s.Symlinks, "symlink", "symlinks"))
	if s.BytesRead > 0 {
		text += ", read " + display.Bytes(s.BytesRead)
	}
	if s.Differences == 0 {
		text += ": no differences"
	} else {
		text += ": " + display.Count(s.Differences, "difference", "differences")
	}
	if s.Repaired > 0 {
		text += fmt.Sprintf(", %s repaired", display.Number(s.Repaired))
	}
	_, err := fmt.Fprintln(p.out, text)
	return err
}

// endJSON closes the list of differences and the enclosing object.
func (p *checkPrinter) endJSON() error {
	if err := p.list.end(); err != nil {
		return err
	}
	sum, err := json.MarshalIndent(p.sum, "  ", "  ")
	if err == nil {
		_, err = fmt.Fprintf(p.out, ",\n  \"summary\": %s\n}\n", sum)
	}
	return err
}

// renderDifference formats a difference.
func renderDifference(d control.Difference) string {
	text := fmt.Sprintf("%s: %s\n    expected: %s\n    found:    %s\n",
		display.Name(cmp.Or(d.Path, "index")), d.What, display.Text(d.Expected), display.Text(d.Found))
	if d.Repair != "" {
		text += "    repair:   " + display.Text(d.Repair) + "\n"
	}
	return text
}

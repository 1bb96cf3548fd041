package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"
	"time"

	"resonate/cmd/resonate/internal/selftest"
	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
)

// minSelftest is the shortest test that can measure anything.
const minSelftest = time.Second

func selftestCommand() command {
	return command{
		name:     "selftest",
		operands: "[-for TIME] [-json]",
		short:    "test edits and locks with the connected machines",
		example:  "resonate selftest -for 1m",
		long: `Measures how long edits and locks take, and checks the results. It works in a temporary directory in
the folder, whose files stay in the peers' histories. If error_flags is not zero, it exits with 1; docs/commands.md
lists the bits.`,
		takes: noOperands,
		part:  always(meansFolder),
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			length := config.Duration(20 * time.Second)
			set.Var(&length, "for", "test for this `time`")
			return func(ctx context.Context, operands []string) error {
				if time.Duration(length) < minSelftest {
					return c.usage(fmt.Sprintf("-for must be at least %s", display.Duration(minSelftest)))
				}
				return c.withDaemon(ctx, func(client *control.Client) error { return runSelftest(ctx, c, client, time.Duration(length)) })
			}
		},
	}
}

// runSelftest runs the test, and prints its report.
func runSelftest(ctx context.Context, c *call, client *control.Client, length time.Duration) error {
	t, err := selftest.Open(ctx, selftest.Config{Folder: c.dir, Daemon: client, Locker: client, Owner: userName(c.Env), Length: length})
	if err != nil {
		return selftestFailed(err)
	}
	if !c.asJSON {
		_, err := fmt.Fprintf(c.Out, "selftest of %s with %s, for %s\n", display.Name(c.dir), display.Count(t.Peers, "peer", "peers"), display.Duration(length))
		if err != nil {
			return err
		}
	}
	r, err := t.Run(ctx)
	if err != nil {
		if r.Flags != 0 {
			err = fmt.Errorf("%w\n%s", err, display.Text(strings.Join(r.Findings, "; ")))
		}
		return selftestFailed(err)
	}
	if err = c.print(r, renderSelftest(r)); err == nil && r.Flags != 0 {
		err = failure.New("selftest", fmt.Errorf("the test found errors: error_flags=%v", r.Flags), "see the details above")
	}
	return err
}

// selftestFailed adds a remedy to the error of a test that could not run.
func selftestFailed(err error) error {
	remedy := ""
	switch {
	case errors.Is(err, context.Canceled):
		return failure.New("selftest", failure.Reworded{Text: strings.TrimSuffix(err.Error(), ": "+context.Canceled.Error()), Err: err}, "")
	case errors.Is(err, selftest.ErrNoPeer):
		remedy = "see which peers are offline: resonate status"
	case errors.Is(err, control.ErrNoMajority):
		remedy = "see which voters are offline: resonate cluster"
	case errors.Is(err, control.ErrPaused):
		remedy = "resonate resume"
	}
	return failure.New("selftest", err, remedy)
}

// renderSelftest formats a report, except for its first line.
func renderSelftest(r selftest.Report) string {
	var b strings.Builder
	line := func(label, format string, args ...any) {
		fmt.Fprintf(&b, "%-16s  %s\n", label, fmt.Sprintf(format, args...))
	}
	latency := func(label string, l selftest.Latency, one, many string) {
		if l.Count == 0 {
			line(label, "not measured")
			return
		}
		unit, scale := "ms", 1.0
		if l.P99 < 0.1 {
			unit, scale = "us", 1000
		}
		figure := func(millis float64) string { return fmt.Sprintf("%8.2f %s", scale*millis, unit) }
		line(label, "p50 %s   p95 %s   p99 %s   %s", figure(l.P50), figure(l.P95), figure(l.P99), display.Count(l.Count, one, many))
	}
	latency("edit to visible", r.Edit, "edit", "edits")
	latency("lock, cached", r.Cached, "lock", "locks")
	latency("lock, uncached", r.Uncached, "lock", "locks")
	latency("lock, contended", r.HandOver, "hand-over", "hand-overs")
	line("exclusion", "%d workers on %d names: %s", r.Contest.Workers, r.Contest.Names, display.Count(r.Contest.Locks, "lock", "locks"))
	line("throughput", "%s locks per second: %d clients with a name each", display.Number(int(r.Rate.PerSecond)), r.Rate.Clients)
	line("folders", "%s; the tree is equal to that of %d of %s", display.Count(r.Folders.Files, "file", "files"), r.Folders.Equal,
		display.Count(r.Folders.Peers, "peer", "peers"))
	for _, f := range r.Findings {
		line("wrong", "%s", display.Text(f))
	}
	fmt.Fprintf(&b, "error_flags=%v\n", r.Flags)
	return b.String()
}

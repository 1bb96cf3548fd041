package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/config"
	"resonate/internal/engine/replica"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/terminal"
)

func waitCommand() command {
	return command{
		name:     "wait",
		operands: "[PATH] [-majority] [-timeout T]",
		short:    "wait until all connected peers have the whole folder, or PATH",
		page:     "advanced/guarantees",
		example:  "resonate wait report.txt && ssh desktop make",
		long: `If the folder has peers, at least one must be connected. After the timeout, or at once if the folder is
paused, wait lists what is missing and exits with 3. It exits with 1 if PATH is unknown or is not synced.`,
		takes: dirFromPaths,
		part:  always(meansFolder),
		define: func(set *flag.FlagSet, c *call) action {
			c.dirFlag(set)
			majority := set.Bool("majority", false, "wait for more than half of all machines instead")
			timeout := config.Duration(time.Minute)
			set.Var(&timeout, "timeout", "give up after this `time`; 0 means never")
			return func(ctx context.Context, operands []string) error {
				if len(operands) > 1 {
					return c.usage("one path at most")
				}
				within := ctx
				if timeout > 0 {
					var cancel context.CancelFunc
					within, cancel = context.WithDeadline(ctx, c.began.Add(time.Duration(timeout)))
					defer cancel()
				}
				return c.withPath(ctx, operands, func(path string, client *control.Client) error {
					wait := client.Wait
					if *majority {
						wait = client.WaitMajority
					}
					hide := terminal.ShowProgress(within, c.Err, client.Status)
					err := wait(within, path)
					hide()
					switch {
					case err == nil && path != "":
						return checkSynced(ctx, client, path)
					case errors.Is(err, control.ErrTimeout):
						return failure.New("wait for the peers", timedOut(err, timeout), "see the details with: resonate status")
					case errors.Is(err, control.ErrPaused):
						return failure.New("wait for the peers", err, "resonate resume")
					}
					return err
				})
			}
		},
	}
}

// checkSynced returns an error if path is not synced, or never existed, as after a typo. A deleted path is no error.
func checkSynced(ctx context.Context, client *control.Client, path string) error {
	w, err := client.Why(ctx, control.WhyQuery{Path: path, Local: true, NoCount: true})
	if err != nil {
		return err
	}
	synced := w.Synced != nil && w.Synced.Kind != "deleted" || len(w.Incoming) > 0
	switch {
	case w.State == "ignored" || w.State == "own" || w.State == "not synced" && !synced:
		return failure.New(display.Name(path), errors.New("it is not sent to peers: "+display.Text(w.Cause)), display.Text(w.Remedy))
	case w.Held != nil && w.Held.Kind == "local":
		return failure.New(display.Name(path), errors.New("it is not sent to peers: "+display.Text(w.Held.Cause)), display.Text(w.Held.Remedy))
	case w.Found == nil && w.State == "unknown":
		was, err := everExisted(ctx, client, path)
		if err == nil && !was {
			err = failure.New(display.Name(path), errors.New(display.Text(w.Cause)), "list the synced paths with: resonate tree")
		}
		return err
	}
	return nil
}

// everExisted reports whether path ever had a version. It reads the audit log, because the node may have dropped the
// tombstone by the end of the wait.
func everExisted(ctx context.Context, client *control.Client, path string) (was bool, err error) {
	place, err := control.FlushAudit(ctx, client)
	if err != nil {
		return false, err
	}
	err = replica.ReadAuditBackward(place.State, replica.AuditQuery{Path: path}, func(rec control.Audited) error {
		if was = rec.Stamp != 0; was { // lock records have no stamp
			return fs.SkipAll
		}
		return nil
	})
	return was, err
}

// timedOut joins the lines of the daemon's timeout error into one sentence.
func timedOut(err error, timeout config.Duration) error {
	whole := fmt.Errorf("%w after %s", control.ErrTimeout, display.Duration(time.Duration(timeout)))
	reasons := strings.TrimRight(strings.TrimSuffix(err.Error(), control.ErrTimeout.Error()), "\n: ")
	if reasons == "" {
		return whole
	}
	return fmt.Errorf("%w: %s", whole, strings.ReplaceAll(reasons, "\n", "; "))
}

package lockrun

import (
	"context"
	"errors"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
)

const noMajorityRemedy = "see which voters are offline: resonate cluster; if they are permanently lost: resonate " +
	"cluster take-over; with a third voter, locks survive the loss of one machine: resonate witness"

// HowToEnd says how the locks of holders can be ended. force introduces the command that breaks them.
func HowToEnd(on control.Resource, holders []control.Lock, force string) string {
	if len(holders) > 0 && holders[0].Program != "" {
		return "the lock ends when that program unlocks or closes the file"
	}
	return force + ": resonate unlock -force " + display.ResourceOperand(on)
}

// Explain adds the holders and a remedy to the error of a lock request. It returns nil for nil.
func Explain(on control.Resource, err error) error {
	what := "lock " + display.Resource(on)
	held := (*control.HeldError)(nil)
	switch {
	case errors.As(err, &held):
		return failure.New(what, failure.Reworded{Text: display.LockedBy(held, time.Now()), Err: err},
			"wait for it with -wait 10m; see details with: resonate locks; "+HowToEnd(on, held.Holders, "break it with"))
	case errors.Is(err, control.ErrNoMajority):
		return failure.New(what, err, noMajorityRemedy)
	case errors.Is(err, control.ErrQueueFull):
		return failure.New(what, err, "see who is waiting: resonate locks")
	case errors.Is(err, control.ErrNoLocks):
		return failure.New(what, err, "if the folder is shared with you read-only, only its members can take locks")
	case errors.Is(err, context.Canceled):
		return failure.New(what, failure.Reworded{Text: "interrupted", Err: err}, "")
	}
	return err
}

// A reporter is the part of a control.Client that says why locks are unavailable.
type reporter interface {
	Status(context.Context) (control.Status, error)
	Quorum(context.Context) (control.Quorum, error)
}

// ExplainNoMajority replaces the remedy of a missing majority if the node is paused, or if members need an upgrade: a
// take-over would then split the cluster. It returns any other error unchanged.
func ExplainNoMajority(ctx context.Context, client reporter, err error) error {
	if !errors.Is(err, control.ErrNoMajority) {
		return err
	}
	if status, statusErr := client.Status(ctx); statusErr == nil && status.Paused != nil {
		// The result does not wrap control.ErrPaused, which has another exit code.
		return failure.New("", failure.Reworded{Text: err.Error() + ": this node is paused", Err: err},
			"resume syncing with: resonate resume")
	}
	if q, _ := client.Quorum(ctx); len(q.Outdated) > 0 {
		return failure.New("", err, "upgrade resonate on "+display.Text(strings.Join(q.Outdated, ", "))+", where it is too old to connect")
	}
	return err
}

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"time"

	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/cmd/resonate/internal/locate"
	"resonate/cmd/resonate/internal/lockrun"
	"resonate/control"
)

func unlockCommand() command {
	return command{
		name:     "unlock",
		operands: "PATH|-name NAME [-force] [-why TEXT] [-json]",
		short:    "release your lock, or break someone else's",
		example:  "resonate unlock report.txt",
		long: `Releases a lock that you took on this machine. With -force it breaks every lock that overlaps PATH or
holds NAME, whoever holds it. The former holder is notified. Its later changes under the old lock do not
overwrite other nodes' changes, but are kept as conflict copies.`,
		paths: true,
		define: func(set *flag.FlagSet, c console) action {
			dir, asJSON := dirFlag(set), jsonFlag(set)
			u := &unlockCall{console: c}
			set.StringVar(&u.name, "name", "", "unlock this `name` instead of a path")
			force := set.Bool("force", false, "also break locks held by others")
			set.StringVar(&u.why, "why", "", "with -force: show this `text` to the lock's holder")
			return func(ctx context.Context, operands []string) error {
				if err := checkResource("unlock", u.name, operands); err != nil {
					return err
				}
				u.asJSON = *asJSON
				return withDaemon(ctx, *dir, func(folder string, client *control.Client) error {
					on := control.Resource{Name: u.name}
					if u.name == "" {
						rel, err := locate.Path(folder, operands[0])
						if err != nil {
							return err
						}
						on = control.Resource{Path: rel, Below: true} // whichever of the two was locked
					}
					if *force {
						return u.force(ctx, client, on)
					}
					return u.unlock(ctx, client, on)
				})
			}
		},
	}
}

// unlockCall is one call of unlock.
type unlockCall struct {
	console
	asJSON    bool
	name, why string
}

// unlock releases the locks that this user took on this machine.
func (u *unlockCall) unlock(ctx context.Context, locker control.Locker, on control.Resource) error {
	all, err := locker.Locks(ctx, on)
	if err != nil {
		return err
	}
	var mine, others []control.Lock
	owner := userName(u.Env)
	for _, l := range all {
		switch {
		case l.State != "held" || l.Delegated || l.Resource.Name != on.Name || l.Resource.Path != on.Path:
		case l.Mine && l.Owner == owner:
			mine = append(mine, l)
		default:
			others = append(others, l)
		}
	}
	on.Below = false // users do not distinguish a path from its tree
	what := "unlock " + display.Resource(on)
	switch {
	case len(mine) == 0 && len(others) > 0:
		held := &control.HeldError{Resource: others[0].Resource, Holders: others}
		return failure.New(what, failure.Reworded{Text: display.LockedBy(held, time.Now()), Err: held}, "to break the lock: resonate unlock -force "+display.ResourceOperand(on))
	case len(mine) == 0:
		return failure.New(what, errors.New("it is not locked"), "list the locks with: resonate locks")
	}
	for _, l := range mine {
		// The lock has expired meanwhile, which is as good.
		if err := locker.Unlock(ctx, l.ID); err != nil && !errors.Is(err, control.ErrNotHeld) && !errors.Is(err, control.ErrNotFound) {
			return failure.New(what, err, "")
		}
	}
	if u.asJSON {
		return printJSON(u.Out, mine)
	}
	for _, l := range mine {
		if _, err := fmt.Fprintf(u.Out, "unlocked %s\n", display.Resource(l.Resource)); err != nil {
			return err
		}
	}
	return nil
}

// force breaks all locks that overlap on.
func (u *unlockCall) force(ctx context.Context, locker control.Locker, on control.Resource) error {
	why := u.why
	if why == "" {
		why = "unlocked by " + userName(u.Env)
	}
	list, err := locker.Force(ctx, on, why)
	on.Below = false
	switch {
	case err != nil:
		return lockrun.Explain(on, err, time.Now())
	case len(list) == 0:
		return failure.New("unlock "+display.Resource(on), errors.New("it is not locked"), "list the locks with: resonate locks")
	}
	now := time.Now()
	if u.asJSON {
		return printJSON(u.Out, list)
	}
	for _, l := range list {
		if _, err := fmt.Fprintf(u.Out, "unlocked %s, which was locked by %s\n", display.Resource(l.Resource), display.Holder(l, now, time.Local)); err != nil {
			return err
		}
	}
	return nil
}

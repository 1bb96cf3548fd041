package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"slices"
	"time"

	"resonate/cmd/resonate/internal/lockrun"
	"resonate/internal/control"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
)

func unlockCommand() command {
	return command{
		name:     "unlock",
		operands: "PATH|-name NAME [-force] [-why TEXT] [-json]",
		short:    "release your lock, or break someone else's",
		page:     "advanced/locks",
		example:  "resonate unlock report.txt",
		takes:    dirFromPaths,
		part:     always(meansFolder),
		define: func(set *flag.FlagSet, c *call) action {
			c.folderFlags(set)
			name := set.String("name", "", "unlock this `name` instead of a path")
			force := set.Bool("force", false, "also break locks held by others")
			why := set.String("why", "", "with -force: show this `text` to the lock's holder")
			return func(ctx context.Context, operands []string) error {
				if err := checkResource(c, *name, operands); err != nil {
					return err
				}
				return c.withPath(ctx, operands, func(path string, client *control.Client) error {
					on := control.Resource{Name: *name, Path: path, Below: *name == ""} // the path or its tree, whichever was locked
					if *force {
						return breakLocks(ctx, c, client, on, cmp.Or(*why, "unlocked by "+userName(c.Env)))
					}
					return releaseLocks(ctx, c, client, on)
				})
			}
		},
	}
}

// releaseLocks releases the locks that this user took on this machine.
func releaseLocks(ctx context.Context, c *call, locker control.Locker, on control.Resource) error {
	all, err := locker.Locks(ctx, on)
	if err != nil {
		return err
	}
	var mine, others []control.Lock
	owner := userName(c.Env)
	for _, l := range all {
		switch {
		case l.State != "held" || l.Delegated || l.Resource.Name != on.Name || l.Resource.Path != on.Path && l.RenamedFrom != on.Path:
		case slices.ContainsFunc(mine, func(m control.Lock) bool { return m.ID == l.ID }): // it has two names during a rename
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
		return lockedByOthers(on, others)
	case len(mine) == 0:
		return failure.New(what, errors.New("it is not locked"), "list the locks with: resonate locks")
	}
	for _, l := range mine {
		// The lock has expired meanwhile, which is as good.
		if err := locker.Unlock(ctx, l.ID); err != nil && !errors.Is(err, control.ErrNotHeld) && !errors.Is(err, control.ErrNotFound) {
			return failure.New(what, err, "")
		}
	}
	return printList(c, mine, "", func(l control.Lock) string { return "unlocked " + display.Resource(l.Resource) })
}

// lockedByOthers returns the error for locks that unlock has not released.
func lockedByOthers(on control.Resource, others []control.Lock) error {
	held := &control.HeldError{Resource: others[0].Resource, Holders: others}
	cause := failure.Reworded{Text: display.LockedBy(held, time.Now()), Err: held}
	return failure.New("unlock "+display.Resource(on), cause, lockrun.HowToEnd(on, others, "to break the lock"))
}

// breakLocks breaks all locks that overlap on, except those of programs in a mount.
func breakLocks(ctx context.Context, c *call, locker control.Locker, on control.Resource, why string) error {
	list, err := locker.Force(ctx, on, why)
	var programs []control.Lock
	if err == nil && len(list) == 0 {
		programs, err = locker.Locks(ctx, on)
		programs = slices.DeleteFunc(programs, func(l control.Lock) bool { return l.Program == "" || l.State != "held" })
	}
	on.Below = false
	switch {
	case err != nil:
		return lockrun.Explain(on, err)
	case len(programs) > 0:
		return lockedByOthers(on, programs)
	case len(list) == 0:
		return failure.New("unlock "+display.Resource(on), errors.New("it is not locked"), "list the locks with: resonate locks")
	}
	return printList(c, list, "", func(l control.Lock) string {
		return "unlocked " + display.Resource(l.Resource) + ", which was locked by " + display.Holder(l, time.Now(), time.Local)
	})
}

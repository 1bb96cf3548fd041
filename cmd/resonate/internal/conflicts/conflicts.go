// Package conflicts resolves conflicts in the user's terms. For the user, "mine" is the version that this machine
// wrote. For the daemon it is the version that has the file's name.
package conflicts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
)

// A Resolver is the part of a daemon that Resolve needs.
type Resolver interface {
	Resolve(ctx context.Context, path string, keep control.Keep) (control.Resolved, error)
}

// Edited returns when a version was last modified. Its Time is when it was synced, which may be much later.
func Edited(v control.ConflictVersion) time.Time { return *cmp.Or(v.MTime, &v.Time) }

// OwnCopies returns the conflict copies that this machine wrote, unless it also wrote the current version.
func OwnCopies(c control.Conflict) (own []control.ConflictVersion) {
	if c.Mine != nil && c.Mine.Here {
		return nil
	}
	for _, v := range c.Copies {
		if v.Here {
			own = append(own, v)
		}
	}
	return own
}

// Resolve resolves the conflict c, which the daemon returned for name: the file itself, or one of its copies.
func Resolve(
	ctx context.Context, d Resolver, c control.Conflict, name string, keep control.Keep,
) (control.Resolved, error) {
	if c.Repository != nil {
		return resolveRepository(ctx, d, c, keep)
	}
	if c.Split != nil {
		return resolveSplit(ctx, d, c, keep)
	}
	way, own := keep, OwnCopies(c)
	switch {
	case keep == control.KeepNewer:
		newest, err := newestOf(c)
		if err != nil {
			return control.Resolved{}, err
		}
		if way = control.KeepMine; newest != c.Path {
			name, way = newest, control.KeepTheirs
		}
	case len(own) == 0 || keep == control.KeepBoth:
	case len(own) > 1:
		return control.Resolved{}, failure.Usage{
			Cause:  fmt.Sprintf("%s: %d copies were made on this machine", display.Name(c.Path), len(own)),
			Remedy: "name one of them; list them with: resonate conflicts list " + display.ShellPath(c.Path),
		}
	case keep == control.KeepMine:
		name, way = own[0].Path, control.KeepTheirs
	case c.Mine != nil && len(c.Copies) == 1:
		way = control.KeepMine
	}
	done, err := d.Resolve(ctx, name, way)
	if err == nil && way == control.KeepTheirs && way != keep && len(c.Copies) > 1 { // drop the remaining copies
		var rest control.Resolved
		rest, err = d.Resolve(ctx, c.Path, control.KeepMine)
		done.Copies = append(done.Copies, rest.Copies...)
	}
	done.Keep = string(keep)
	return done, err
}

// BothAreOwn reports whether both versions of a split count as this machine's, so that "mine" names neither.
func BothAreOwn(c control.Conflict) bool {
	return c.Split != nil && c.Split.Old != nil && c.Split.New != nil && c.Split.Old.Here && c.Split.New.Here
}

// resolveSplit resolves a split. For the daemon, "mine" is the new name.
func resolveSplit(ctx context.Context, d Resolver, c control.Conflict, keep control.Keep) (control.Resolved, error) {
	way, oldIsOwn := keep, len(OwnCopies(control.SplitAsCopy(c))) > 0
	switch {
	case keep == control.KeepBoth:
	case c.Split.Old == nil:
		return control.Resolved{}, SplitError(c)
	case BothAreOwn(c) && keep != control.KeepNewer:
		return control.Resolved{}, failure.New(display.Name(c.Path), errors.New("this machine has made both the rename and the last edit"),
			"use -keep newer or -keep both, or delete the name that you do not want")
	case oldIsOwn && keep == control.KeepMine:
		way = control.KeepTheirs
	case oldIsOwn && keep == control.KeepTheirs:
		way = control.KeepMine
	}
	done, err := d.Resolve(ctx, c.Path, way)
	done.Keep = string(keep)
	return done, err
}

// SplitError is the error for a choice or a merge in a split without versions, whose new name is not known.
func SplitError(c control.Conflict) error {
	return failure.New(display.Name(c.Path), errors.New("it was removed on one machine, and changed on another"),
		"delete it yourself, or keep it with -keep both")
}

// resolveRepository resolves each file of a git repository. c may still list copies that git has just deleted.
func resolveRepository(ctx context.Context, d Resolver, c control.Conflict, keep control.Keep) (control.Resolved, error) {
	all := control.Resolved{Path: c.Path, Keep: string(keep), Copies: []control.ResolvedCopy{}}
	for _, file := range c.Files() {
		done, err := Resolve(ctx, d, file, file.Path, keep)
		if all.Copies = append(all.Copies, done.Copies...); err != nil && !errors.Is(err, control.ErrNotFound) {
			return all, err
		}
	}
	return all, nil
}

// newestOf returns the path of the version that was modified last. The current version wins a tie.
func newestOf(c control.Conflict) (string, error) {
	if c.Mine == nil || c.Mine.MTime == nil || c.Mine.Kind == "directory" {
		return "", failure.New(display.Name(c.Path), errors.New("the file does not exist, so the copy cannot be compared with it"),
			"resolve it with -keep mine, theirs or both")
	}
	versions := append([]control.ConflictVersion{*c.Mine}, c.Copies...)
	newest := slices.MaxFunc(versions, func(a, b control.ConflictVersion) int { return Edited(a).Compare(Edited(b)) })
	return newest.Path, nil
}

// Archived returns the conflict copies of a file that are in this machine's history, where they have their own names.
func Archived(ctx context.Context, client *control.Client, file string) ([]control.Version, error) {
	kept, err := control.ConflictCopies(ctx, client, file)
	var copies []control.Version
	for _, k := range kept {
		copies = append(copies, control.Version{HistoryVersion: k})
	}
	return copies, err
}

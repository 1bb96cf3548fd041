package conflicts

import (
	"fmt"
	"slices"

	"resonate/control"
	"resonate/merkle"
	"resonate/reconcile"
)

// withSplits adds the splits that have a covered name to a list. A path is listed once: its next split appears when
// its conflict copies and earlier splits are resolved.
func (r *Resolver) withSplits(list []control.Conflict, covers func(string) bool) []control.Conflict {
	listed := make(map[string]bool)
	for _, c := range list {
		listed[c.Path] = true
	}
	for _, s := range r.o.Host.Splits() {
		if !listed[s.Old] && (covers(s.Old) || s.New != "" && covers(s.New)) {
			listed[s.Old] = true
			list = append(list, r.describeSplit(s))
		}
	}
	return list
}

func (r *Resolver) describeSplit(s reconcile.Split) control.Conflict {
	e := r.o.Catalog.Tree.Get(s.Old)
	split := &control.Split{From: s.Source, To: s.New, Directory: e.IsDir() || !e.Live()}
	return control.Conflict{Path: s.Old, Copies: []control.ConflictVersion{}, Split: split}
}

// resolveSplit keeps both names of a split. Which files to discard is for the user to decide, one by one.
func (r *Resolver) resolveSplit(c control.Conflict, keep control.Keep) error {
	if keep != control.KeepBoth && c.Split.To == "" {
		return fmt.Errorf("%s was removed on one machine, and changed on another: delete it, or keep both: %w", c.Path, control.ErrBadArgument)
	}
	if keep != control.KeepBoth {
		return fmt.Errorf("a rename has left both %s and %s: delete one of them, or keep both: %w", c.Path, c.Split.To, control.ErrBadArgument)
	}
	isOther := func(s reconcile.Split) bool { return s.Old != c.Path || s.New != c.Split.To }
	for _, s := range slices.DeleteFunc(r.o.Host.Splits(), isOther) {
		if err := r.o.Host.KeepBoth(s); err != nil {
			return fmt.Errorf("keep %s: %w", s.Old, err)
		}
	}
	r.o.Log.Info("conflict resolved", "path", c.Path, "keep", string(keep))
	return nil
}

// asVersions returns a split as if its new name were a conflict copy of the old one.
func asVersions(c control.Conflict) control.Conflict {
	kind := merkle.File.String()
	if c.Split.Directory {
		kind = merkle.Dir.String()
	}
	c.Mine, c.Copies = &control.ConflictVersion{Path: c.Path, Kind: kind}, []control.ConflictVersion{{Path: c.Split.To, Kind: kind}}
	return c
}

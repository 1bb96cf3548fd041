package conflicts

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"

	"resonate/internal/control"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/text/textmerge"
)

// withSplits adds the splits that have a name at or below top to a list. A path is listed once: its next split
// appears when its conflict copies and earlier splits are resolved.
func (r *Resolver) withSplits(list []control.Conflict, top string) []control.Conflict {
	listed := make(map[string]bool)
	for _, c := range list {
		listed[c.Path] = true
	}
	for _, s := range r.o.Host.Splits(top) {
		if !listed[s.Old] {
			listed[s.Old] = true
			list = append(list, r.describeSplit(s))
		}
	}
	return list
}

func (r *Resolver) describeSplit(s reconcile.Split) control.Conflict {
	e := r.o.Catalog.Tree.Get(s.Old)
	split := &control.Split{From: s.Source, To: s.New, Directory: e.IsDir() || !e.Live()}
	c := control.Conflict{Path: s.Old, Copies: []control.ConflictVersion{}, Split: split}
	if s.New == "" {
		return c
	}
	shown := pair{s.Old, s.New, e, r.o.Catalog.Tree.Get(s.New)}
	for p := range r.differing(c) {
		if p.inNew.Live() && (!shown.inOld.Live() || shown.inOld.IsDir() || p.inOld.MTime > shown.inOld.MTime) {
			shown = p
		}
	}
	// A name that a rename has given belongs to the machine that has made it, whoever wrote the content.
	split.Old, split.New = r.describeSide(s.Old, shown.inOld, s.Source != s.Old), r.describeSide(s.New, shown.inNew, true)
	if split.Directory {
		for _, v := range [...]*control.ConflictVersion{split.Old, split.New} {
			v.Kind, v.Size, v.Hash, v.Target = merkle.Dir.String(), r.o.Catalog.Tree.Below(v.Path).Bytes, "", ""
		}
	}
	return c
}

// describeSide describes one name of a split by an entry. That of a directory may be missing.
func (r *Resolver) describeSide(path string, e *merkle.Entry, renamed bool) *control.ConflictVersion {
	if !e.Live() {
		return &control.ConflictVersion{Path: path}
	}
	made := e.Version.Origin()
	if renamed {
		made = merkle.Component{Node: e.Version.Author, Stamp: e.Version.Stamp}
	}
	return new(r.describeVersion(path, e, made.Node.Short(), made.Stamp))
}

// A pair is a path at or below the old name of a split, and the same one under the new name. inNew may be nil.
type pair struct {
	old, new     string
	inOld, inNew *merkle.Entry
}

// newName returns the name under the new name of a split for a path at or below its old one.
func newName(c control.Conflict, old string) string { return c.Split.To + old[len(c.Path):] }

// differing yields the files and links below the old name of a split that the new name lacks, or has otherwise.
func (r *Resolver) differing(c control.Conflict) iter.Seq[pair] {
	return func(yield func(pair) bool) {
		if !c.Split.Directory {
			return
		}
		for path, e := range r.o.Catalog.Tree.All(c.Path) {
			if !e.Live() || e.IsDir() {
				continue
			}
			p := pair{path, newName(c, path), e, r.o.Catalog.Tree.Get(newName(c, path))}
			if (!p.inNew.Live() || !merkle.SameContent(e, p.inNew)) && !yield(p) {
				return
			}
		}
	}
}

// keepBothNames ends a split, and changes no file.
func (r *Resolver) keepBothNames(c control.Conflict) error {
	isOther := func(s reconcile.Split) bool { return s.Old != c.Path || s.New != c.Split.To }
	for _, s := range slices.DeleteFunc(r.o.Host.Splits(c.Path), isOther) {
		if err := r.o.Host.KeepBoth(s); err != nil {
			return fmt.Errorf("keep %s: %w", s.Old, err)
		}
	}
	return nil
}

// diffSplit writes the differences from the old name of a split to the new one. For a directory, those are of the files
// under the old name.
func (r *Resolver) diffSplit(ctx context.Context, c control.Conflict, w io.Writer) error {
	if c.Split.To == "" {
		return fmt.Errorf("%s was removed on one machine, so there is no other version to compare it with: %w", c.Path, control.ErrBadArgument)
	}
	if !c.Split.Directory {
		return r.diff(c.Split.Old, c.Split.New, w)
	}
	var pairs []pair
	if err := r.o.Loop.Do(ctx, func() { pairs = slices.Collect(r.differing(c)) }); err != nil {
		return err
	}
	for _, p := range pairs {
		from, to := &control.ConflictVersion{Path: p.old, Kind: p.inOld.Kind.String()}, (*control.ConflictVersion)(nil)
		if p.inNew.Live() {
			to = &control.ConflictVersion{Path: p.new, Kind: p.inNew.Kind.String()}
		}
		err := r.diff(from, to, w)
		if errors.Is(err, control.ErrBadArgument) || errors.Is(err, textmerge.ErrBinary) || errors.Is(err, textmerge.ErrTooLarge) {
			_, err = fmt.Fprintf(w, "Files %q and %q differ\n", p.old, p.new)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

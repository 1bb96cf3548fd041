// Package conflicts lists, shows and resolves the conflict copies in a folder.
//
// A conflict copy is recognised by its name. A node that only received the file has no other way to tell. So a user who
// edits the copy does not resolve the conflict.
//
// A conflict is resolved as a user would do it: by renames in the folder. So the result is published as ordinary
// changes, and a crash half-way leaves both versions where a user finds them.
//
// The conflict copies in a git directory are one conflict (repository.go). So are the two names that a rename has left
// (splits.go, mergedirs.go), and the versions of a database with their journals (database.go).
package conflicts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/disk/placer"
	"resonate/internal/engine/disk/tempfiles"
	"resonate/internal/engine/merge/basestore"
	"resonate/internal/engine/merge/gitsync"
	"resonate/internal/engine/merge/mergebase"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/engine/state/pathview"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/text/textmerge"
)

// A Host is what a Resolver needs of its replica. All methods are called on the loop.
type Host interface {
	pathview.Source
	// NodeName returns the name of the node with a short ID, or "" if it is unknown.
	NodeName(short string) string
	// Decided scans a path that the user has just decided about. The change does not count towards a burst.
	Decided(path string)
	// Replace moves temp to path, and the old file there to the history. If that fails, it removes temp.
	Replace(temp, path string) error
	// CheckClosed returns an error if a program has the file at path open for writing.
	CheckClosed(path string) error
	// Splits returns what renames have left under two names, and the removed names that have returned, at or below top.
	Splits(top string) []reconcile.Split
	// KeepBoth ends a split on all nodes, and changes no file.
	KeepBoth(s reconcile.Split) error
}

// Config has the dependencies of a Resolver.
type Config struct {
	Folder  *folder.Folder
	Catalog *catalog.Catalog
	Loop    *loop.Loop
	Temps   *tempfiles.Manager
	Bases   *mergebase.Manager
	Git     *gitsync.Guard
	Lazy    bool // users work in the mount, since the folder lacks files
	Host    Host
	Log     *slog.Logger
	// Lock, if set, takes the locks of the paths that a resolution changes, with all below them if asked.
	Lock func(ctx context.Context, paths []string, below bool) (unlock func(), err error)
}

// A Resolver implements control.Resolver for one folder. Its exported methods wait for the replica's loop, which
// therefore must not call them.
type Resolver struct {
	o      Config
	placer placer.Direct
	copies copyList
}

// New returns the Resolver of a folder.
func New(o Config) *Resolver {
	if o.Lock == nil {
		o.Lock = func(context.Context, []string, bool) (func(), error) { return func() {}, nil }
	}
	return &Resolver{o: o, placer: placer.NewDirect(o.Folder, o.Temps)}
}

// Conflicts returns the conflicts at or below path, sorted. path may also be a conflict copy. Those of a git repository
// are listed as one, unless path selects a part of it.
func (r *Resolver) Conflicts(ctx context.Context, path string) ([]control.Conflict, error) {
	if err := catalog.CheckPath(path); err != nil {
		return nil, err
	}
	copies := make(map[string][]string) // by the path that they are copies of
	err := r.search(ctx, path, func(path string, e *merkle.Entry) {
		if c, ok := reconcile.ParseCopy(path); ok && e.Live() && !e.IsDir() {
			of := r.copyOf(c)
			copies[of] = append(copies[of], path)
		}
	})
	if err != nil {
		return nil, err
	}
	covers := folder.Below(path)
	var list []control.Conflict
	err = r.withCopies(ctx, func() { // the copies of a file are beside it, and its directory may be large
		if c, ok := reconcile.ParseCopy(path); ok {
			of := r.copyOf(c)
			copies[of] = r.copiesOf(of)
		}
		if path != "" {
			copies[path] = r.copiesOf(path)
		}
		for of, paths := range copies {
			if covers(of) || slices.ContainsFunc(paths, covers) {
				if c := r.describe(of, paths); len(c.Copies) > 0 {
					list = append(list, c)
				}
			}
		}
		slices.SortFunc(list, byPath)
		list = r.withSplits(r.joinRepositories(list, covers), path)
	})
	slices.SortFunc(list, byPath)
	return list, err
}

func byPath(a, b control.Conflict) int { return cmp.Compare(a.Path, b.Path) }

// CountConflicts returns how many paths have conflict copies or are split.
func (r *Resolver) CountConflicts(ctx context.Context) (n int, err error) {
	err = r.withCopies(ctx, func() {
		of := make(map[string]bool)
		for path := range r.copies.all() {
			if f, ok := r.gitFile(path); ok {
				of[f.Dir] = true
			} else if c, ok := r.parseCopy(path, r.o.Catalog.Tree.Get(path)); ok {
				of[r.copyOf(c)] = true
			}
		}
		for _, s := range r.o.Host.Splits("") {
			of[s.Old] = true
		}
		n = len(of)
	})
	return n, err
}

// describe describes the file at path and those of its copies that still exist.
func (r *Resolver) describe(path string, copies []string) control.Conflict {
	out := control.Conflict{Path: path, Copies: []control.ConflictVersion{}}
	if e := r.o.Catalog.Tree.Get(path); e.Live() {
		made := r.lastWritten(path, e).Version.Origin()
		mine := r.describeVersion(path, e, made.Node.Short(), made.Stamp)
		out.Mine = &mine
	}
	slices.Sort(copies)
	for _, p := range slices.Compact(copies) {
		e := r.o.Catalog.Tree.Get(p)
		if c, ok := r.parseCopy(p, e); ok {
			out.Copies = append(out.Copies, r.describeVersion(p, e, c.Node, c.Stamp))
		}
	}
	slices.SortStableFunc(out.Copies, func(a, b control.ConflictVersion) int { return a.Time.Compare(b.Time) })
	return out
}

func (r *Resolver) describeVersion(path string, e *merkle.Entry, node string, stamp merkle.Stamp) control.ConflictVersion {
	t := r.o.Catalog.Describe(path, e)
	t.MTime = r.o.Catalog.Describe(path, r.lastWritten(path, e)).MTime
	return control.ConflictVersion{
		Path: path, Node: node, Here: node == r.o.Folder.Marker.Node.Short(), Name: r.o.Host.NodeName(node), Time: time.UnixMicro(int64(stamp)), Kind: t.Kind, Size: t.Size, MTime: t.MTime,
		Hash: t.Hash, Target: t.Target,
	}
}

// find returns the conflict that path belongs to. If path is a copy, the result lists only that copy.
func (r *Resolver) find(ctx context.Context, path string) (control.Conflict, error) {
	var c control.Conflict
	err := r.withCopies(ctx, func() { // no search: thousands of them may be resolved in a row
		if name, ok := r.parseCopy(path, r.o.Catalog.Tree.Get(path)); ok {
			c = r.describe(r.copyOf(name), []string{path})
		} else if copies := r.copiesOf(path); path != "" && len(copies) > 0 {
			c = r.describe(path, copies)
		}
	})
	if err != nil || len(c.Copies) > 0 {
		return c, err
	}
	list, err := r.Conflicts(ctx, path)
	if err != nil {
		return control.Conflict{}, err
	}
	for _, c := range list {
		if c.Path == path {
			return c, nil
		}
	}
	if i := slices.IndexFunc(list, func(c control.Conflict) bool { return c.Split != nil && c.Split.To == path }); i >= 0 && path != "" {
		return list[i], nil
	}
	return control.Conflict{}, fmt.Errorf("%s has no conflict copy; list the conflicts with resonate conflicts: %w", path, control.ErrNotFound)
}

// oneCopy returns an error if a conflict has several copies.
func oneCopy(c control.Conflict) error {
	if len(c.Copies) == 1 {
		return nil
	}
	var names []string
	for _, v := range c.Copies {
		names = append(names, v.Path)
	}
	return fmt.Errorf("%s has %d conflict copies; name one of them: %s: %w", c.Path, len(names), strings.Join(names, ", "), control.ErrBadArgument)
}

// Conflict is find, and also reports for each version whether it is a text that can be compared.
func (r *Resolver) Conflict(ctx context.Context, path string) (control.Conflict, error) {
	c, err := r.find(ctx, path)
	if err != nil {
		return c, err
	}
	if c.Mine != nil {
		c.Mine.Text = r.whetherText(*c.Mine)
	}
	for i, v := range c.Copies {
		c.Copies[i].Text = r.whetherText(v)
	}
	if s := c.Split; s != nil && s.Old != nil {
		s.Old.Text, s.New.Text = r.whetherText(*s.Old), r.whetherText(*s.New)
	}
	return c, nil
}

// whetherText returns "yes" if a version is text, or why it cannot be compared. It returns "" if it is no file.
func (r *Resolver) whetherText(v control.ConflictVersion) string {
	if v.Kind != merkle.File.String() {
		return ""
	}
	if _, err := r.textOf(&v); err != nil {
		return err.Error()
	}
	return "yes"
}

// textOf reads a version. It fails unless that is a text short enough to compare.
func (r *Resolver) textOf(v *control.ConflictVersion) ([]byte, error) {
	if v.Kind != merkle.File.String() {
		return nil, fmt.Errorf("%s is a %s: only files can be compared: %w", v.Path, v.Kind, control.ErrBadArgument)
	}
	f, err := r.o.Folder.Root.OpenFile(v.Path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, textmerge.MaxBytes+1))
	if err != nil {
		return nil, err
	}
	return text, textmerge.Check(text)
}

// ConflictDiff writes the differences between the file and each of its copies to w, in unified format.
func (r *Resolver) ConflictDiff(ctx context.Context, path string, w io.Writer) error {
	c, err := r.find(ctx, path)
	if err != nil {
		return err
	}
	if c.Repository != nil {
		return fmt.Errorf("%s is a git repository: compare its branches with git, or name one of its files: %w", path, control.ErrBadArgument)
	}
	if c.Split != nil {
		return r.diffSplit(ctx, c, w)
	}
	for _, v := range c.Copies {
		if err := r.diff(c.Mine, &v, w); err != nil {
			return err
		}
	}
	return nil
}

// diff writes the differences between two versions to w. A nil one counts as empty.
func (r *Resolver) diff(from, to *control.ConflictVersion, w io.Writer) (err error) {
	names, texts := [2]string{"/dev/null", "/dev/null"}, [2][]byte{}
	for i, v := range [...]*control.ConflictVersion{from, to} {
		if v == nil {
			continue
		}
		names[i] = v.Path
		if texts[i], err = r.textOf(v); err != nil {
			return fmt.Errorf("compare %s: %w", v.Path, err)
		}
	}
	diff, err := textmerge.Unified(names[0], texts[0], names[1], texts[1])
	if err == nil && len(diff) > 0 {
		_, err = w.Write(diff)
	}
	return err
}

// ConflictText writes the content of one version of a conflict to w.
func (r *Resolver) ConflictText(ctx context.Context, path string, w io.Writer) error {
	c, err := r.find(ctx, path)
	if err != nil {
		return err
	}
	if c.Path == path && control.SplitAsCopy(c).Mine == nil {
		return fmt.Errorf("%s: the file no longer exists: %w", path, control.ErrNotFound)
	}
	f, err := r.o.Folder.Root.OpenFile(path)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(w, f)
	return err
}

// ConflictBase writes the common ancestor of a conflict copy and its file to w.
func (r *Resolver) ConflictBase(ctx context.Context, path string, w io.Writer) error {
	c, err := r.find(ctx, path)
	if err == nil && c.Split != nil {
		err = fmt.Errorf("the merge base of %s is unknown: %w", path, control.ErrNotFound)
	}
	if err == nil {
		err = oneCopy(c)
	}
	if err != nil {
		return err
	}
	var base *merkle.Entry
	var inMemory []byte
	if err := r.o.Loop.Do(ctx, func() {
		if rec := r.o.Catalog.Record(c.Copies[0].Path); rec != nil && len(rec.Before()) > 0 {
			base = rec.Before()[0]
			inMemory = r.o.Bases.InMemory(base.Content)
		}
	}); err != nil {
		return err
	}
	if base == nil {
		return fmt.Errorf("the merge base of %s is unknown: %w", path, control.ErrNotFound)
	}
	text, err := r.o.Bases.Text(c.Path, base, inMemory)
	if errors.Is(err, basestore.ErrAbsent) {
		return fmt.Errorf("%s: %w: %w", path, err, control.ErrNotFound)
	}
	if err == nil {
		_, err = w.Write(text)
	}
	return err
}

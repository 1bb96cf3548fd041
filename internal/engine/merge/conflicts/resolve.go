package conflicts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/state/pathview"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/pkg/appfiles/gitrepo"
	"resonate/pkg/fs/safefs"
)

// maxPlainNames is how many names are tried for a conflict copy that is to become an ordinary file.
const maxPlainNames = 1000

// Resolve resolves the conflict that path belongs to, by keeping one version or both.
func (r *Resolver) Resolve(ctx context.Context, path string, keep control.Keep) (control.Resolved, error) {
	c, err := r.find(ctx, path)
	if err == nil && keep == control.KeepTheirs && c.Split == nil {
		err = oneCopy(c)
	}
	if err == nil && keep == control.KeepNewer && c.Split == nil {
		err = fmt.Errorf("%s is not a conflict of a rename: name the version to keep: %w", c.Path, control.ErrBadArgument)
	}
	done := control.Resolved{Path: c.Path, Keep: string(keep), Copies: []control.ResolvedCopy{}}
	if err != nil {
		return done, err
	}
	unlock, err := r.o.Lock(ctx, lockedFor(c, keep), c.Split != nil)
	if err != nil {
		return done, err
	}
	defer unlock()
	if err := r.joinTables(ctx, c, keep, &done); err != nil {
		return done, err
	}
	err = r.o.Loop.Try(ctx, func() (err error) {
		if c.Split != nil { // it has no copies
			if done.Copies, err = r.resolveSplit(c, keep); err != nil {
				return err
			}
		}
		for _, file := range c.Files() {
			for _, v := range file.Copies {
				if keep != control.KeepTheirs && r.deletedInRepository(v.Path) {
					continue
				}
				now, err := r.resolveWithJournals(file, v, keep)
				if err != nil {
					return fmt.Errorf("resolve %s: %w", v.Path, err)
				}
				done.Copies = append(done.Copies, control.ResolvedCopy{Path: v.Path, Now: now})
			}
		}
		r.o.Log.Info("conflict resolved", "path", c.Path, "keep", string(keep))
		return nil
	})
	return done, err
}

// lockedFor returns the paths whose locks a choice needs. A file that stays as it is counts, too: its holder may be
// merging the copy into it. Keeping both names of a split touches no file.
func lockedFor(c control.Conflict, keep control.Keep) (paths []string) {
	if c.Split != nil {
		if c.Split.To == "" || keep == control.KeepBoth {
			return nil
		}
		return []string{c.Path, c.Split.To}
	}
	for _, file := range c.Files() {
		paths = append(paths, file.Path)
		for _, v := range file.Copies {
			paths = append(paths, v.Path)
		}
	}
	return paths
}

// copyThere fails unless the conflict copy at path is on disk.
func (r *Resolver) copyThere(path string) error {
	info, err := r.o.Folder.Root.Lstat(path)
	switch {
	case folder.Absent(err):
		return errors.New("it is not on this disk: resonate why shows the cause")
	case err == nil && info.Kind == safefs.Dir:
		return errors.New("it is a directory now: move it away first")
	}
	return err
}

// resolve resolves the conflict for one copy. It returns the copy's new name, if it gets one.
func (r *Resolver) resolve(c control.Conflict, v control.ConflictVersion, keep control.Keep) (now string, err error) {
	if err := r.copyThere(v.Path); err != nil {
		return "", err
	}
	if err := r.o.Host.CheckClosed(v.Path); err != nil {
		return "", err
	}
	switch f, _ := r.gitFile(c.Path); {
	case f.Role == gitrepo.PackedRefs:
		err = r.o.Git.MergePacked(v.Path)
	case f.Role == gitrepo.TableList && f.WorkTree == "": // joinTables has taken its refs
		err = r.placer.ToHistory(v.Path)
	case keep == control.KeepTheirs:
		now, err = c.Path, r.putCopy(v.Path, c)
	case keep == control.KeepBoth && f.Role == gitrepo.Other:
		now, err = r.makePlain(v.Path, c.Path, authorOf(v))
	default: // git has no use for a second index or reflog
		now, err = r.discard(v.Path, v.Path, v)
	}
	r.o.Host.Decided(v.Path) // even after an error, and the old name first
	if now != "" {
		r.o.Host.Decided(now)
	}
	return now, err
}

// putCopy gives the conflict copy file the name of the original, and discards the old file. It swaps the two first, so
// a crash half-way loses neither.
func (r *Resolver) putCopy(file string, c control.Conflict) error {
	path := c.Path
	if r.o.Catalog.IsLeftOut(path) {
		return fmt.Errorf("%s is not downloaded: select its directory first, or keep both", path)
	}
	if err := r.o.Host.CheckClosed(path); err != nil {
		return err
	}
	info, err := r.o.Folder.Root.Lstat(path)
	switch {
	case folder.Absent(err):
		return r.placer.Rename("resolve.move", file, path)
	case err != nil:
		return err
	case info.Kind == safefs.Dir:
		return fmt.Errorf("%s is a directory now: move it away first, or keep both", path)
	}
	if err := r.placer.Swap("resolve.exchange", file, path); err != nil {
		return err
	}
	if _, err := r.discard(file, path, *cmp.Or(c.Mine, &c.Copies[0])); err != nil {
		return errors.Join(err, r.placer.Swap("resolve.back", file, path))
	}
	return nil
}

// discard moves file, which holds the version v, to the history of path. If it names commits of a git repository, it
// becomes another ref instead, whose path is returned.
func (r *Resolver) discard(file, path string, v control.ConflictVersion) (string, error) {
	ref := r.refFor(file)
	if ref == "" {
		return "", r.placer.ToHistoryOf(file, path)
	}
	now, err := r.makePlain(file, ref, strings.ReplaceAll(authorOf(v), ".", "-")) // git restricts dots in names
	if err == nil {
		r.o.Host.Decided(now)
	}
	return now, err
}

func authorOf(v control.ConflictVersion) string {
	return cmp.Or(strings.NewReplacer("(", "", ")", "").Replace(v.Name), v.Node)
}

// makePlain renames file to a free, ordinary name that is made of path and author.
func (r *Resolver) makePlain(file, path, author string) (string, error) {
	for n := range maxPlainNames {
		to := reconcile.PlainPath(path, author, n+1)
		if r.o.Catalog.Tree.Get(to).Live() || r.o.Git.IsPacked(to) {
			continue
		}
		if err := r.placer.Rename("resolve.plain", file, to); !errors.Is(err, fs.ErrExist) {
			return to, err
		}
	}
	return "", fmt.Errorf("%d names such as %s are already taken: rename the copy yourself", maxPlainNames, reconcile.PlainPath(path, author, 1))
}

// ResolveMerged replaces the file of a conflict with merged, and moves its one copy to the history. It fails if either
// has changed since c was read.
func (r *Resolver) ResolveMerged(ctx context.Context, c control.Conflict, merged io.Reader) (control.Resolved, error) {
	if c.Mine == nil || len(c.Copies) != 1 {
		return control.Resolved{}, fmt.Errorf("merge %s: want the file and one conflict copy: %w", c.Path, control.ErrBadArgument)
	}
	theirs := c.Copies[0]
	known, err := r.find(ctx, theirs.Path)
	switch versions := control.SplitAsCopy(known); {
	case err != nil:
	case versions.Path != c.Path || len(versions.Copies) != 1 || versions.Copies[0].Path != theirs.Path:
		err = fmt.Errorf("%s is not a conflict copy of %s: %w", theirs.Path, c.Path, control.ErrBadArgument)
	case known.Split != nil, appfiles.Named(c.Path).Kind == appfiles.SQLite:
		err = r.checkStandsAlone(theirs.Path, c.Path)
	}
	done := control.Resolved{Path: c.Path, Keep: "merged", Copies: []control.ResolvedCopy{{Path: theirs.Path}}}
	if err != nil {
		return done, err
	}
	temp := r.o.Folder.TempName()
	if err := r.writeMerged(temp, c.Path, merged); err != nil {
		return done, fmt.Errorf("merge %s: %w", c.Path, err)
	}
	unlock, err := r.o.Lock(ctx, []string{c.Path, theirs.Path}, false)
	if err != nil {
		_ = r.o.Folder.Root.Remove("resolve.remove", temp) // else the next start does
		return done, err
	}
	defer unlock()
	err = r.o.Loop.Try(ctx, func() (err error) {
		if err = errors.Join(r.stillIs(c.Path, c.Mine.Hash), r.stillIs(theirs.Path, theirs.Hash)); err != nil {
			r.o.Temps.RemoveOrRetry("resolve.unneeded", temp)
			return err
		}
		if err = r.o.Host.Replace(temp, c.Path); err == nil {
			err = r.placer.ToHistory(theirs.Path)
		}
		r.o.Host.Decided(theirs.Path)
		r.o.Host.Decided(c.Path)
		return err
	})
	if err == nil {
		r.o.Log.Info("conflict resolved", "path", c.Path, "keep", "merged")
	}
	return done, err
}

// stillIs checks that a file is as it was when its content was read.
func (r *Resolver) stillIs(path, hash string) error {
	e := r.o.Catalog.Tree.Get(path)
	info, err := r.o.Folder.Root.Lstat(path)
	if err != nil || !e.Live() || e.Kind != merkle.File || e.Content.String() != hash || r.o.Host.Paths().Flags(path).Any(pathview.Unpublished) || !folder.SameDisk(r.o.Catalog.CurrentDisk(path), info) {
		return fmt.Errorf("%s has changed in the meantime, so nothing was done: review it again", path)
	}
	return r.o.Host.CheckClosed(path)
}

// writeMerged writes the merged text to a temporary file, with the attributes of the file at path.
func (r *Resolver) writeMerged(temp, path string, merged io.Reader) error {
	from, err := r.o.Folder.Root.OpenFile(path)
	if err != nil {
		return err
	}
	defer from.Close()
	info, err := r.o.Folder.Fstat(from)
	if err != nil {
		return err
	}
	to, err := r.o.Folder.Root.Create("resolve.create", temp+folder.Partial, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, merged)
	err = errors.Join(err, r.o.Folder.CopyAttributes(to, from, info), r.o.Folder.Root.FchmodMTime(to, info.Mode, time.Now().UnixNano()), to.Close())
	if err == nil {
		err = r.o.Folder.Root.Move("resolve.whole", temp+folder.Partial, temp)
	}
	if err != nil {
		_ = r.o.Folder.Root.Remove("resolve.remove", temp+folder.Partial)
	}
	return err
}

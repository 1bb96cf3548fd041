package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"time"

	"resonate/audit"
	"resonate/beneath"
	"resonate/control"
	"resonate/folder"
	"resonate/merkle"
)

// Restore implements control.Daemon. It copies the file, so the history keeps it too. The file that stands at the path
// goes to the history, and the restored file is published like any edit. For a directory without a time, Restore brings
// back only the files of the last deletion. Existing files stay, and the user has not asked for earlier deletions.
func (r *Replica) Restore(ctx context.Context, p string, at time.Time) (control.Kept, error) {
	all, err := r.History(ctx, p)
	if err != nil {
		return control.Kept{}, err
	}
	name := cmp.Or(p, ".")
	chosen := chooseKept(all, at)
	begun := at
	if at.IsZero() {
		named := len(chosen)
		chosen = slices.DeleteFunc(chosen, func(k control.Kept) bool { return r.stands(k.Path, k.Path != p) })
		if len(chosen) == 0 && named > 0 {
			return control.Kept{}, fmt.Errorf("%s: nothing that is kept of it is missing now; to have an earlier version, name a file, or a time with -at: resonate history %s", name, name)
		}
		chosen, begun = deletedLast(chosen)
	}
	if chosen, err = r.withoutLater(chosen, p, begun); err != nil {
		return control.Kept{}, err
	}
	if len(chosen) == 0 {
		return control.Kept{}, fmt.Errorf("%s: no version of that time is kept, unless it is the one that is there now: resonate history %s lists them: %w", name, name, control.ErrNotFound)
	}
	return r.restoreAll(ctx, chosen, control.Kept{Path: p, Kind: "directory", Time: at})
}

// restoreAll restores the chosen files. A failure does not stop the others. It returns the restored file, or a sum if
// there are several.
func (r *Replica) restoreAll(ctx context.Context, chosen []control.Kept, sum control.Kept) (control.Kept, error) {
	var first error
	failed := 0
	for _, k := range chosen {
		if err := r.restore(ctx, k); err != nil {
			first, failed = cmp.Or(first, fmt.Errorf("restore %s: %w", k.Path, err)), failed+1
			if ctx.Err() != nil {
				break
			}
			continue
		}
		sum.Size += k.Size
		if k.MTime.After(sum.MTime) {
			sum.MTime = k.MTime
		}
	}
	switch {
	case failed > 0 && len(chosen) > 1:
		return control.Kept{}, fmt.Errorf("%d of %d files could not be restored; of the first: %w", failed, len(chosen), first)
	case failed > 0:
		return control.Kept{}, first
	case len(chosen) == 1 && chosen[0].Path == sum.Path:
		return chosen[0], nil
	}
	return sum, nil
}

// chooseKept picks for every path the file that stood there at the given time, which is the first one displaced after
// it. Without a time it picks the newest. all must be sorted by path, and then newest first.
func chooseKept(all []control.Kept, at time.Time) (out []control.Kept) {
	for _, k := range all {
		last := len(out) - 1
		switch same := last >= 0 && out[last].Path == k.Path; {
		case at.IsZero() && !same:
			out = append(out, k)
		case at.IsZero() || k.Time.Before(at):
		case same:
			out[last] = k
		default:
			out = append(out, k)
		}
	}
	return out
}

// pauseOfDeletion is the pause after which a deletion counts as a separate one.
const pauseOfDeletion = 5 * time.Second

// deletedLast returns the files of the last run of deletions, and when that run began.
func deletedLast(missing []control.Kept) (last []control.Kept, begun time.Time) {
	byTime := slices.SortedFunc(slices.Values(missing), func(a, b control.Kept) int { return b.Time.Compare(a.Time) })
	for _, k := range byTime {
		if !begun.IsZero() && begun.Sub(k.Time) > pauseOfDeletion {
			break
		}
		begun = k.Time
	}
	return slices.DeleteFunc(missing, func(k control.Kept) bool { return k.Time.Before(begun) }), begun
}

// clocksDiffer is the most by which the clocks that set mtimes are assumed to be wrong.
const clocksDiffer = time.Minute

// withoutLater drops the chosen files below the directory p that did not exist yet at the given time, such as a lock
// file that a program has made and deleted since. A file whose mtime is well before that time counts as existing. For
// the other files the audit decides. A file stays chosen if the audit does not reach back far enough.
func (r *Replica) withoutLater(chosen []control.Kept, p string, at time.Time) ([]control.Kept, error) {
	there := make(map[string]bool) // of those in doubt
	for _, k := range chosen {
		if k.Path != p && k.MTime.After(at.Add(-clocksDiffer)) {
			there[k.Path] = true
		}
	}
	if len(there) == 0 {
		return chosen, nil
	}
	if err := r.writeAudit(); err != nil {
		return nil, err
	}
	v, err := audit.Read(auditDir(r.folder.State), func(it audit.Item) error {
		if it.Time.After(at) {
			return nil
		}
		if it.Number == 1 { // the audit is complete: a path that it does not mention was not there
			for path := range there {
				there[path] = false
			}
		}
		wasThere(there, &it.Record)
		return nil
	})
	if errors.Is(err, fs.ErrNotExist) || v.Broken != nil {
		return chosen, nil
	}
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(chosen, func(k control.Kept) bool {
		was, doubted := there[k.Path]
		return doubted && !was
	}), nil
}

// wasThere updates there, which says whether some paths exist, from one record of the audit.
func wasThere(there map[string]bool, rec *audit.Record) {
	set := func(path string, is bool) {
		if _, asked := there[path]; asked {
			there[path] = is
		}
	}
	switch {
	case rec.Kind == audit.Conflict:
		set(rec.Other, true)
	case rec.Kind != audit.Published && rec.Kind != audit.Applied && rec.Kind != audit.Recovered:
	case rec.Count == 0:
		set(rec.Other, false)
		set(rec.Path, rec.What != merkle.Tombstone)
	default: // a whole subtree; the record does not list the paths in it
		for path := range there {
			switch {
			case rec.Other != "" && folder.Below(rec.Other)(path):
				there[path] = false
			case folder.Below(rec.Path)(path):
				there[path] = rec.What != merkle.Tombstone
			}
		}
	}
}

// stands tells whether a directory stands at p. With anything, any kind of file counts.
func (r *Replica) stands(p string, anything bool) bool {
	info, err := r.root.Lstat(p)
	return err == nil && (anything || info.Kind == beneath.Dir)
}

func (r *Replica) restore(ctx context.Context, k control.Kept) error {
	temp := r.folder.TempName()
	if err := r.folder.CopyKept(ctx, k, temp); err != nil {
		return err
	}
	var err error
	doErr := r.do(ctx, func() {
		if err = r.putBack(temp, k.Path); err == nil {
			r.look(k.Path, false)
		}
	})
	return errors.Join(doErr, err)
}

// putBack moves temp to p, and the old file at p to the history. If that fails, it removes temp.
func (r *Replica) putBack(temp, p string) error {
	err := r.swapBack(temp, p)
	if errors.Is(err, syscall.EXDEV) {
		dir, _ := merkle.SplitPath(p)
		r.paths.mark(dir, noRenames)
		beside := r.tempAt(p)
		if _, err = r.folder.CopyFile(temp, beside); err == nil {
			r.removeOrLeave("restore.remove", temp)
			temp = beside
			err = r.swapBack(temp, p)
		}
	}
	if err != nil {
		r.removeOrLeave("restore.remove", temp)
	}
	return err
}

func (r *Replica) swapBack(temp, p string) error {
	if dir, _ := merkle.SplitPath(p); dir != "" {
		missing := r.missingAbove(p)
		if err := r.root.MkdirAll("restore.mkdir", dir, 0o755); err != nil {
			return err
		}
		for _, made := range slices.Backward(missing) {
			r.passGroup(made, nil)
		}
	}
	err := r.root.Move("restore.move", temp, p)
	if err == nil {
		r.passGroup(p, nil)
	}
	if !errors.Is(err, fs.ErrExist) {
		return err
	}
	var other *beneath.OtherSpelling
	switch info, err := r.root.Lstat(p); {
	case err == nil && info.Kind == beneath.Dir:
		return fmt.Errorf("%s is a directory now: move it away first", p)
	case errors.As(err, &other):
		return fmt.Errorf("%s and %s are one name on this disk: move %s away first", other.Asked, other.Found, other.Found)
	}
	if err := r.root.Exchange("restore.exchange", temp, p); err != nil {
		return err
	}
	r.passGroup(p, nil)
	r.keepOrLeave(temp, p)
	return nil
}

// missingAbove returns the directories above a path that are not there, the nearest first.
func (r *Replica) missingAbove(p string) (missing []string) {
	for dir, _ := merkle.SplitPath(p); dir != ""; dir, _ = merkle.SplitPath(dir) {
		if _, err := r.root.Lstat(dir); !folder.Absent(err) {
			break
		}
		missing = append(missing, dir)
	}
	return missing
}

// History implements control.Daemon.
func (r *Replica) History(_ context.Context, p string) ([]control.Kept, error) {
	var out []control.Kept
	err := r.folder.Kept(p, func(k control.Kept) error {
		if k.Kind != merkle.Dir.String() {
			out = append(out, k)
		}
		return nil
	})
	slices.SortFunc(out, func(a, b control.Kept) int {
		if c := strings.Compare(a.Path, b.Path); c != 0 {
			return c
		}
		return b.Time.Compare(a.Time)
	})
	return out, err
}

package history

import (
	"cmp"
	"context"
	"slices"
	"time"

	"resonate/internal/folder/audit"
	"resonate/internal/folder/historydir"
	"resonate/merkle"
)

// The history keeps only some versions of a busy file. A restore for a time between two of them takes the earlier one.

// maxStepsBack bounds the search for a time from which both a database and its journal are kept.
const maxStepsBack = 16

// putEarlier is put for the last time before that of the restore from which all files of a wish are kept. missing is
// the wish for the file that is not.
func (j *restoring) putEarlier(ctx context.Context, w, missing restoreTarget) (err error) {
	at, path, isDatabase := j.at, w.path, w.isDatabase
	for range maxStepsBack {
		var kept version
		kept, at, err = j.lastKept(ctx, missing, at, missing.path != path)
		if states := j.chooser.past.of(path); err == errNotKept && missing.path != path && states.at(at) >= 0 {
			// No journal is kept for this version of the database, so the one before it is next.
			at = states[states.at(at)].since
			missing = restoreTarget{path: path, candidates: j.chooser.displacedFrom(path, at)}
			missing.narrow()
			kept, at, err = j.lastKept(ctx, missing, at, false)
		}
		if err != nil {
			return err
		}
		wishes := make(map[string]restoreTarget)
		if missing.path == path {
			wishes[path] = missing.insteadFor(kept)
		} else if w, differs := j.chooser.versionAt(path, at); differs {
			wishes[path] = w
		} else if j.chooser.past.of(path).at(at) < 0 { // it had another name
			return errNotKept
		}
		if isDatabase {
			j.unite(ctx, path, wishes, at, false)
		}
		if w, differs := wishes[path]; differs {
			missing, err = j.put(ctx, w)
		}
		if err == nil {
			j.earlier++
		}
		if err != errNotKept {
			break
		}
	}
	return err
}

// lastKept returns the last kept version of the run of changes that has led to the missing one of w, and a time before
// another at which it was current. For a journal that may be no version, and a time at which it did not exist.
func (j *restoring) lastKept(
	ctx context.Context, w restoreTarget, before time.Time, isJournal bool,
) (none version, _ time.Time, failed error) {
	states := w.states
	if states == nil {
		states = j.chooser.past.of(w.path)
	}
	if !w.at.IsZero() && w.at.Before(before) {
		before = w.at
	}
	last := states.at(before)
	if last < 0 || last == len(states)-1 || len(w.candidates) == 0 { // thinning leaves a later version
		return none, before, errNotKept
	}
	stood := func(i int) time.Duration { return states[i+1].since.Sub(states[i].since) }
	first, anyWillDo := last, isJournal && len(j.unasked) == 0 // or else its database could never be restored
	for first > 0 && states[first].kind == merkle.File && (anyWillDo || stood(first) < historydir.LongPause) {
		first--
	}
	// A database has the most commits in its log at the end of its state. At the end of a journal's state, the
	// database may already have changed.
	timeOf := func(i int) time.Time {
		if isJournal {
			return states[i].since.Add(stood(i) / 2)
		}
		return states[i+1].since.Add(-min(listedTo, stood(i)/2))
	}
	for _, v := range j.keptBefore(w, before) {
		content, err := j.hash(ctx, v)
		for i := last; i >= first && err == nil; i-- {
			if states[i].kind == merkle.File && states[i].content == content && timeOf(i).Before(before) {
				return v, timeOf(i), nil
			}
		}
		if !isGone(err) {
			failed = cmp.Or(failed, err)
		}
	}
	if failed == nil && isJournal && !states[first].live() && timeOf(first).Before(before) {
		return none, timeOf(first), nil
	}
	return none, before, cmp.Or(failed, errNotKept)
}

// keptBefore returns the versions that were most likely current just before a time, the likeliest first.
func (j *restoring) keptBefore(w restoreTarget, at time.Time) []version {
	older := restoreTarget{kind: merkle.File}
	older.candidates = slices.Clone(j.versions[w.candidates[0].Path])
	older.candidates = slices.DeleteFunc(older.candidates, func(v version) bool { return v.Time.After(at) })
	older.narrow()
	all := slices.DeleteFunc(slices.Concat(w.candidates, older.candidates), func(v version) bool {
		return v.kind != merkle.File || v.datedAfter(at)
	})
	slices.SortStableFunc(all, func(a, b version) int { return b.MTime.Compare(a.MTime) })
	return all
}

func (j *restoring) hash(ctx context.Context, v version) (audit.ContentHash, error) {
	temp := j.Folder.TempName()
	_, content, err := j.fetch(ctx, v, temp, true)
	_ = j.Folder.Root.Remove("restore.remove", temp) // else the next start does
	return content, err
}

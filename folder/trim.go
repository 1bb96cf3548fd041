package folder

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	"resonate/control"
	"resonate/merkle"
)

// This file removes versions from the history. versionsToDrop chooses them. None of these functions may run beside
// another, or beside ThinHistory.

// JustKept is how long a version stays whatever the space: the step that has displaced it may still take it back. No
// other version goes in its place.
const JustKept = time.Second

// TrimHistory removes the versions older than maxAge, and then others until the history takes at most maxSize bytes. 0
// is no limit. A file that cannot be removed does not stop it, and no other file goes in its place. Such a file may be
// another user's, in a directory that was deleted whole.
func (fo *Folder) TrimHistory(ctx context.Context, now time.Time, maxAge time.Duration, maxSize int64) error {
	if maxAge == 0 && maxSize == 0 {
		return nil
	}
	current := func(v stored) bool { return maxAge == 0 || now.Sub(v.Time) <= maxAge }
	var expired []stored
	use, err := fo.measureHistory(func(v stored) {
		if !current(v) {
			expired = append(expired, v)
		}
	})
	if err != nil {
		return err
	}
	slices.SortStableFunc(expired, storedByTime)
	_, failed := fo.drop(ctx, now, expired)
	if maxSize == 0 || use.Bytes <= maxSize { // only the choice among all versions needs a list of them
		return failed
	}
	all, err := fo.storedVersions()
	if err == nil {
		_, err = fo.limit(ctx, now, all, maxSize, current)
	}
	return cmp.Or(failed, err)
}

// LimitHistory removes versions for which counts is true until those take at most some bytes, and returns what they
// take then.
func (fo *Folder) LimitHistory(ctx context.Context, now time.Time, most int64, counts func(control.Kept) bool) (bytes int64, err error) {
	all, err := fo.storedVersions()
	if err != nil {
		return 0, err
	}
	return fo.limit(ctx, now, all, most, func(v stored) bool { return counts(v.Kept) })
}

// limit is LimitHistory for the listed history. After a removal it measures again: a version frees less than its space
// if its directory stays, or if a difference grows in its place.
func (fo *Folder) limit(ctx context.Context, now time.Time, all []stored, most int64, counts func(stored) bool) (int64, error) {
	for {
		var bytes int64
		for _, v := range all {
			if counts(v) {
				bytes += v.space.Bytes
			}
		}
		freed, err := fo.drop(ctx, now, versionsToDrop(all, now, Space{Bytes: bytes - most}, counts))
		if err != nil || freed == (Space{}) {
			return bytes - freed.Bytes, err
		}
		if all, err = fo.storedVersions(); err != nil {
			return bytes - freed.Bytes, err
		}
	}
}

// FreeHistory is ShrinkHistory for bytes alone.
func (fo *Folder) FreeHistory(ctx context.Context, now time.Time, bytes int64) (freed int64, failed error) {
	space, err := fo.ShrinkHistory(ctx, now, Space{Bytes: bytes})
	return space.Bytes, err
}

// ShrinkHistory removes versions until it has freed need, and returns about how much it has freed. A file that has a
// name outside the history stays, because removing it would free nothing.
func (fo *Folder) ShrinkHistory(ctx context.Context, now time.Time, need Space) (freed Space, failed error) {
	all, err := fo.storedVersions()
	if err != nil {
		return freed, err
	}
	return fo.drop(ctx, now, versionsToDrop(all, now, need, func(v stored) bool { return !v.linked }))
}

// drop removes versions in order, except those that were just kept. It goes on after a failure, and returns the first.
func (fo *Folder) drop(ctx context.Context, now time.Time, versions []stored) (freed Space, failed error) {
	for _, v := range versions {
		if ctx.Err() != nil {
			return freed, cmp.Or(failed, ctx.Err())
		}
		if now.Sub(v.Time).Abs() < JustKept {
			continue
		}
		if err := fo.trim(ctx, v.Kept); err != nil {
			failed = cmp.Or(failed, err)
			continue
		}
		freed = freed.plus(v.space)
	}
	return freed, failed
}

// KeptTime returns the time in the name that KeptPath has returned.
func KeptTime(kept string) time.Time {
	_, at, _ := parseKept(kept)
	return at
}

// trim removes something from the history, and the directories that it leaves empty.
func (fo *Folder) trim(ctx context.Context, k control.Kept) error {
	if k.Size >= MinThinned || isDifference(k.File) {
		if err := fo.bridge(ctx, k.File); err != nil {
			return fmt.Errorf("%s is kept, because an older version needs it: %w", k.File, err)
		}
		delete(fo.unlike, k.File)
		err := fo.lockHistory()
		defer fo.thinning.Unlock()
		if err != nil {
			return fmt.Errorf("%s is kept, because a patch may need it: %w", k.File, err)
		}
	}
	remove := fo.Root.Remove
	if k.Kind == merkle.Dir.String() {
		remove = fo.Root.RemoveDir
	}
	// A file that was kept with its directory may lie in a read-only one.
	if err := fo.InWritable(k.File, nil, func() error { return remove("history.trim", k.File) }); err != nil {
		return IgnoreMissing(err)
	}
	for gone := k.File; ; gone = path.Dir(gone) {
		if err := fo.dropName(gone); err != nil {
			return err
		}
		dir := path.Dir(gone)
		if dir == HistoryDir || fo.InWritable(dir, nil, func() error { return fo.Root.RemoveDir("history.trim", dir) }) != nil {
			return nil // not empty
		}
	}
}

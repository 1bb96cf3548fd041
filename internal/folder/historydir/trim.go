package historydir

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/folder/historyname"
	"resonate/merkle"
)

// This file removes versions from the history. A dropChoice chooses them. None of these functions may run beside
// another, or beside Thin.

// JustKept is how long a version stays whatever the space: the step that has displaced it may still take it back. No
// other version goes in its place.
const JustKept = time.Second

const (
	// A trim by size reads the whole history. So that this costs no more than what it drops, a history of over
	// manyVersions loses 1/trimStep of its size or age at a time.
	manyVersions = 10_000
	trimStep     = 20
	// mostDropped is how many versions one walk chooses. It bounds the memory.
	mostDropped = 1 << 15
)

// Exceeds reports whether it is time to trim a history. 0 is no limit.
func (u Usage) Exceeds(now time.Time, maxAge time.Duration, maxSize int64) bool {
	if u.Versions > manyVersions {
		maxAge += maxAge / trimStep
	}
	return maxAge > 0 && !u.Oldest.IsZero() && now.Sub(u.Oldest) > maxAge || maxSize > 0 && u.Bytes > maxSize
}

// withMargin returns how much a history is to drop so that it frees need, and needs no other trim soon.
func (u Usage) withMargin(need Space) Space {
	if u.Versions <= manyVersions {
		return need
	}
	margin := u.minus(need).part(trimStep)
	if need.Bytes > 0 {
		need.Bytes += max(margin.Bytes, 0)
	}
	if need.Inodes > 0 {
		need.Inodes += max(margin.Inodes, 0)
	}
	return need
}

// Trim removes the versions older than maxAge, and then others until the history takes at most maxSize bytes. 0
// is no limit. A file that cannot be removed does not stop it, and no other file goes in its place. Such a file may be
// another user's, in a directory that was deleted whole.
func (h *History) Trim(ctx context.Context, now time.Time, maxAge time.Duration, maxSize int64) error {
	t := trimming{h, now}
	var expired time.Time
	var failed error
	if maxAge > 0 {
		expired = now.Add(-maxAge)
		failed = t.expire(ctx, expired)
	}
	use, err := h.Totals.check(ctx)
	if err != nil || maxSize == 0 || use.Bytes <= maxSize {
		return cmp.Or(failed, err)
	}
	return cmp.Or(failed, t.limit(ctx, maxSize, expired))
}

// Limit removes versions for which counts is true until those take at most some bytes, and returns what they
// take then.
func (h *History) Limit(ctx context.Context, now time.Time, most int64, counts func(control.HistoryVersion) bool) (bytes int64, err error) {
	t, may := trimming{h, now}, func(v stored) bool { return counts(v.HistoryVersion) }
	for {
		if bytes, err = t.bytesOf(ctx, may); err != nil {
			return 0, err
		}
		freed, err := t.shrink(ctx, Space{Bytes: bytes - most}, may)
		if err != nil || freed == (Space{}) {
			return bytes - freed.Bytes, err
		}
	}
}

// Shrink removes versions until it has freed need, and returns about how much it has freed. A file that has a
// name outside the history stays, because removing it would free nothing.
func (h *History) Shrink(ctx context.Context, now time.Time, need Space) (freed Space, failed error) {
	use, err := h.Totals.check(ctx)
	if err != nil {
		return freed, err
	}
	may := func(v stored) bool { return !v.linked && !h.isProtected(v) }
	return trimming{h, now}.shrink(ctx, use.withMargin(need), may)
}

// Protect makes Shrink leave some files in the history, and the other versions of their paths, until release is called.
func (h *History) Protect(files []string) (release func()) {
	set := make(map[string]bool)
	for _, file := range files {
		set[seriesOf(file)] = true
	}
	h.protected.Store(&set, nil)
	return func() { h.protected.Delete(&set) }
}

func seriesOf(file string) string { return path.Dir(file) + "/" + baseOf(file) }

func (h *History) isProtected(v stored) bool {
	for set := range h.protected.Range {
		if (*set.(*map[string]bool))[seriesOf(v.File)] {
			return true
		}
	}
	return false
}

// ProtectedBytes returns how much the versions take that Protect concerns.
func (h *History) ProtectedBytes(ctx context.Context) (int64, error) {
	for range h.protected.Range {
		return trimming{h: h}.bytesOf(ctx, h.isProtected)
	}
	return 0, nil
}

// A trimming removes versions at one time.
type trimming struct {
	h   *History
	now time.Time
}

// expire removes the versions that were archived before a time. It reads only the mirrors that have some.
func (t trimming) expire(ctx context.Context, before time.Time) (failed error) {
	if _, err := t.h.Totals.check(ctx); err != nil {
		return err
	}
	w := walker{h: t.h, skips: func(_, _ string, at time.Time) bool { return at.IsZero() || !at.Before(before) }}
	w.visit = func(versions []stored) error {
		slices.SortStableFunc(versions, storedByTime)
		_, err := t.drop(ctx, versions)
		failed = cmp.Or(failed, err)
		return nil
	}
	for _, m := range t.h.Totals.mirrors(func(m *mirrorTotals) bool { return m.hasOlder(before) }) {
		t.h.Totals.forget(m.dir) // also if they are gone already
		err := w.walkMirror(ctx, m.dir, Space{})
		failed = cmp.Or(failed, err)
	}
	return failed
}

// limit removes versions until those that have not expired take at most some bytes. It relies on no total that it has
// not measured itself. After a removal it measures again: a version frees less than its space if its directory stays.
func (t trimming) limit(ctx context.Context, most int64, expired time.Time) error {
	isCurrent := func(v stored) bool { return !v.Time.Before(expired) }
	use, err := t.h.Totals.Measure(ctx)
	if err == nil && use.Oldest.Before(expired) {
		var stuck int64
		stuck, err = t.bytesOf(ctx, func(v stored) bool { return !isCurrent(v) })
		most += stuck
	}
	for err == nil && use.Bytes > most {
		var freed Space
		freed, err = t.shrink(ctx, use.withMargin(Space{Bytes: use.Bytes - most}), isCurrent)
		if err != nil || freed == (Space{}) {
			break
		}
		use, err = t.h.Totals.check(ctx)
	}
	return err
}

// walk visits the versions of each path. A file with several names in the history has a share of its space under each.
func (t trimming) walk(ctx context.Context, visit func([]stored)) error {
	if _, err := t.h.Totals.check(ctx); err != nil {
		return err
	}
	names := t.h.Totals.linkedNames()
	w := walker{h: t.h, visit: func(versions []stored) error {
		for i, v := range versions {
			if v.link != nil {
				here := max(names[v.link.inode], 1)
				versions[i].space, versions[i].linked = v.space.minus(v.link.space).plus(v.link.space.part(here)), v.link.names > here
			}
		}
		visit(versions)
		return nil
	}}
	_, space := t.h.spaceOf(folder.HistoryDir)
	return w.walkMirror(ctx, "", space)
}

// bytesOf returns how much the versions take for which counts is true.
func (t trimming) bytesOf(ctx context.Context, counts func(stored) bool) (bytes int64, err error) {
	err = t.walk(ctx, func(versions []stored) {
		for _, v := range versions {
			if counts(v) {
				bytes += v.space.Bytes
			}
		}
	})
	return bytes, err
}

// shrink removes versions for which may is true until it has freed need.
func (t trimming) shrink(ctx context.Context, need Space, may func(stored) bool) (freed Space, _ error) {
	for !need.minus(freed).isCovered() {
		c := dropChoice{now: t.now, need: need.minus(freed), may: may, most: mostDropped}
		if err := t.walk(ctx, c.consider); err != nil {
			return freed, err
		}
		more, err := t.drop(ctx, c.chosen())
		if freed = freed.plus(more); err != nil || len(c.taken) < c.most || more == (Space{}) {
			return freed, err
		}
	}
	return freed, nil
}

// drop removes versions in order, except those that were just kept, and those that a difference which stays may need.
// It goes on after a failure, and returns the first.
func (t trimming) drop(ctx context.Context, versions []stored) (freed Space, failed error) {
	needed := make(map[string]bool)
	for _, v := range versions {
		if ctx.Err() != nil {
			return freed, cmp.Or(failed, ctx.Err())
		}
		if !needed[v.Path] && t.now.Sub(v.Time).Abs() >= JustKept {
			err := t.h.remove(v)
			if failed = cmp.Or(failed, err); err == nil {
				freed = freed.plus(v.space)
				continue
			}
		}
		needed[v.Path] = needed[v.Path] || v.difference
	}
	return freed, failed
}

// KeptTime returns the time in the name that KeptPath has returned.
func KeptTime(kept string) time.Time {
	_, at, _ := historyname.Parse(kept)
	return at
}

// remove deletes a version that no difference needs, and the directories that it leaves empty.
func (h *History) remove(k stored) error {
	defer h.Totals.changed(k.File)
	delete(h.unlike, k.File)
	if isDifference(k.File) || k.Size >= MinDeltaSize {
		unfinished := h.lock()
		defer h.thinning.Unlock()
		if unfinished != nil && h.isPatching(wholePath(k.File)) {
			return fmt.Errorf("%s is kept, because a patch may need it: %w", k.File, unfinished)
		}
		if twin := differencePath(k.File); twin != k.File && isDifference(twin) { // a crash or a patch may have left it
			if err := folder.IgnoreMissing(h.root.Remove("history.trim", twin)); err != nil {
				return err
			}
		}
	}
	remove := h.root.Remove
	if k.Kind == merkle.Dir.String() {
		remove = h.root.RemoveDir
	}
	// A file that was kept with its directory may lie in a read-only one.
	if err := h.folder.InWritable(k.File, nil, func() error { return remove("history.trim", k.File) }); err != nil {
		return folder.IgnoreMissing(err)
	}
	for gone := k.File; ; gone = path.Dir(gone) {
		if err := h.dropName(gone); err != nil {
			return err
		}
		dir := path.Dir(gone)
		if dir == folder.HistoryDir || h.folder.InWritable(dir, nil, func() error { return h.root.RemoveDir("history.trim", dir) }) != nil {
			return nil // not empty
		}
	}
}

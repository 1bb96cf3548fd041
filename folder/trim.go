package folder

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"resonate/beneath"
	"resonate/control"
	"resonate/merkle"
)

// TrimHistory removes the files older than maxAge. Then it removes the least valuable ones until maxSize bytes are
// left. A file that cannot be removed does not stop it, and no other file goes in its place. Such a file may be another
// user's, in a directory that was deleted whole.
func (fo *Folder) TrimHistory(ctx context.Context, now time.Time, maxAge time.Duration, maxSize int64) (failed error) {
	if maxAge == 0 && maxSize == 0 {
		return nil
	}
	var old, all []control.Kept
	var size int64
	if err := fo.Kept("", func(k control.Kept) error {
		if maxAge > 0 && now.Sub(k.Time) > maxAge {
			old = append(old, k)
			return nil
		}
		k.Size = fo.StoredSize(k)
		all = append(all, k)
		size += k.Size
		return nil
	}); err != nil {
		return err
	}
	if maxSize > 0 && size > maxSize {
		for _, k := range spared(all, now) {
			if size <= maxSize {
				break
			}
			size -= k.Size
			old = append(old, k)
		}
	}
	// The oldest go first: a difference that goes, too, need not be made independent of a newer version.
	slices.SortStableFunc(old, byTime)
	for _, k := range old {
		failed = cmp.Or(failed, fo.trim(ctx, k))
	}
	return failed
}

func byTime(a, b control.Kept) int { return a.Time.Compare(b.Time) }

// JustKept is how long a version stays whatever the space: the step that has displaced it may still take it back.
const JustKept = time.Second

// FreeHistory removes the oldest versions until it has freed some bytes, and returns how many it has freed. A file that
// has other names stays, because removing it would free nothing. It must not run beside ThinHistory or TrimHistory.
func (fo *Folder) FreeHistory(ctx context.Context, now time.Time, bytes int64) (freed int64, failed error) {
	var all []control.Kept
	if err := fo.Kept("", func(k control.Kept) error {
		if now.Sub(k.Time).Abs() >= JustKept {
			all = append(all, k)
		}
		return nil
	}); err != nil {
		return 0, err
	}
	slices.SortStableFunc(all, byTime)
	for _, k := range all {
		if freed >= bytes || ctx.Err() != nil {
			break
		}
		info, err := fo.Root.Lstat(k.File)
		if err != nil || info.Kind != beneath.File || info.Links > 1 {
			continue
		}
		if err := fo.trim(ctx, k); err != nil {
			failed = cmp.Or(failed, err)
			continue
		}
		freed += info.Size
	}
	return freed, failed
}

// LimitHistory removes the oldest of some versions until they take at most some bytes, and returns what they take then.
// It must not run beside ThinHistory or TrimHistory.
func (fo *Folder) LimitHistory(ctx context.Context, now time.Time, most int64, counts func(control.Kept) bool) (bytes int64, err error) {
	var all []control.Kept
	err = fo.Kept("", func(k control.Kept) error {
		if counts(k) {
			all = append(all, k)
			bytes += fo.StoredSize(k)
		}
		return nil
	})
	slices.SortStableFunc(all, byTime)
	for _, k := range all {
		if bytes <= most || err != nil || now.Sub(k.Time).Abs() < JustKept {
			break
		}
		size := fo.StoredSize(k)
		if err = fo.trim(ctx, k); err == nil {
			bytes -= size
		}
	}
	return bytes, err
}

// KeptTime returns the time in the name that KeptPath has returned.
func KeptTime(kept string) time.Time {
	_, at, _ := parseKept(kept)
	return at
}

// StoredSize returns the bytes with which a version counts: its size, or that of the difference that stands for it.
func (fo *Folder) StoredSize(k control.Kept) int64 {
	if !isDifference(k.File) {
		return k.Size
	}
	info, _ := fo.Root.Lstat(k.File) // one that is gone counts nothing
	return info.Size
}

// briefly defines a short-lived version: it stood at its path for less than 1/briefly of the time since then.
const briefly = 16

// spared sorts kept files in the order in which they are trimmed. First come the short-lived versions of which a later
// one is kept, the shortest-lived first. The rest follows, the oldest first. Otherwise a log or a download that is
// written for hours would drive all other files out of the history.
func spared(all []control.Kept, now time.Time) []control.Kept {
	slices.SortFunc(all, func(a, b control.Kept) int { return cmp.Or(strings.Compare(a.Path, b.Path), a.Time.Compare(b.Time)) })
	type brief struct {
		control.Kept
		stood time.Duration
	}
	var first []brief
	var rest []control.Kept
	for i, k := range all {
		since := k.MTime
		if i > 0 && all[i-1].Path == k.Path && all[i-1].Time.After(since) {
			since = all[i-1].Time
		}
		stood := k.Time.Sub(since)
		if i+1 < len(all) && all[i+1].Path == k.Path && stood < now.Sub(k.Time)/briefly {
			first = append(first, brief{k, stood})
		} else {
			rest = append(rest, k)
		}
	}
	slices.SortStableFunc(first, func(a, b brief) int { return cmp.Compare(a.stood, b.stood) })
	slices.SortStableFunc(rest, byTime)
	out := make([]control.Kept, 0, len(all))
	for _, b := range first {
		out = append(out, b.Kept)
	}
	return append(out, rest...)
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

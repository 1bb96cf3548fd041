// Package storehistory has the rules for the history in an encrypted store: which versions a new head records, how the
// records of all heads become one list, and which contents are kept. It does no I/O.
//
// A record only describes a version. Its content stays in the packs in which it was uploaded, for as long as the
// collection keeps it. The record outlasts the content, so that a restore can report the version as missing.
package storehistory

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"resonate/internal/folder"
	"resonate/internal/store/format"
	"resonate/merkle"
)

// A Version is a file, link or directory that a path had for some time.
type Version struct {
	format.Earlier
	Since  time.Time
	Stored bool             // the store has its content, or it has none
	Blocks merkle.BlockList // of a stored file

	// Recorded has the Until of each of its records. A user may have seen any of them, before more records arrived.
	Recorded []time.Time
}

// A Reader reads the history in a store. It is not safe for concurrent use.
type Reader interface {
	// Versions returns all versions as Merge does. If the error is not nil, it says why some may be missing.
	Versions() ([]Version, error)
	// Copy writes the verified content of a stored version to w.
	Copy(ctx context.Context, v *Version, w io.Writer) error
}

// An Opener opens the history in a folder's store, until done is called. The Reader is nil if there is no store, or an
// error.
type Opener func(ctx context.Context) (r Reader, done func(), err error)

// A Key identifies a version, whichever machine has recorded it.
type Key struct {
	path string
	made merkle.Component
}

// KeyOf returns the key of a record.
func KeyOf(r format.Earlier) Key {
	return Key{r.Path, merkle.Component{Node: r.Entry.Version.Author, Stamp: r.Entry.Version.Stamp}}
}

func timeOf(s merkle.Stamp) time.Time { return time.UnixMicro(int64(s)) }

// isRestorable reports whether e is a user's file, link or directory.
func isRestorable(path string, e *merkle.Entry) bool {
	return e != nil && (e.Kind == merkle.File || e.Kind == merkle.Dir || e.Kind == merkle.Symlink) && folder.Allowed(path) == nil
}

// isSame reports whether two entries differ at most in their metadata.
func isSame(a, b *merkle.Entry) bool {
	return a != nil && b != nil && a.Kind == b.Kind && a.Content == b.Content && a.Target == b.Target
}

// continues reports whether is can stand for was in the history. A file that was changed and changed back cannot: its
// entry dates the content from then, so the path would seem not to have existed before.
func continues(was, is *merkle.Entry) bool {
	return isSame(was, is) && (is.IsDir() || is.Version.Origin().Stamp <= was.Version.Origin().Stamp)
}

// Between returns the records of the versions that old has at some paths, and next has not. A version ends with the
// stamp of its successor, so a late upload does not change its time. It ends now if that stamp cannot be right.
func Between(old, next *merkle.Tree, paths []string, now time.Time) (records []format.Earlier) {
	for _, path := range paths {
		was, is := old.Get(path), next.Get(path)
		if !isRestorable(path, was) || continues(was, is) {
			continue
		}
		r := format.Earlier{Path: path, Entry: was, Until: now, Deleted: !is.Live()}
		if is != nil && is.Version.Stamp > was.Version.Stamp && timeOf(is.Version.Stamp).Before(now) {
			r.Until = timeOf(is.Version.Stamp)
		}
		records = append(records, r)
	}
	if slices.ContainsFunc(records, func(r format.Earlier) bool { return r.Deleted }) {
		findMoves(records, old, next, paths)
	}
	return records
}

// A fingerprint is what a rename leaves unchanged.
type fingerprint struct {
	content      merkle.Hash
	mtime        int64
	target, name string // the name is empty if it may have changed
}

// findMoves sets MovedTo for the files that have appeared at other paths, and for the directories that they have left.
func findMoves(records []format.Earlier, old, next *merkle.Tree, paths []string) {
	arrived := make(map[fingerprint]string)
	for _, path := range paths {
		if e := next.Get(path); isRestorable(path, e) && !e.IsDir() && !isSame(old.Get(path), e) {
			_, name := merkle.SplitPath(path)
			arrived[fingerprint{e.Content, e.MTime, e.Target, name}] = path
			arrived[fingerprint{e.Content, e.MTime, e.Target, ""}] = path
		}
	}
	moved := make(map[string]string)
	for _, r := range records {
		if e := r.Entry; r.Deleted && !e.IsDir() {
			_, name := merkle.SplitPath(r.Path)
			to := cmp.Or(arrived[fingerprint{e.Content, e.MTime, e.Target, name}], arrived[fingerprint{e.Content, e.MTime, e.Target, ""}])
			for from := r.Path; from != "" && to != "" && !old.Get(to).IsDir(); {
				moved[from] = to
				from, _ = merkle.SplitPath(from)
				to, _ = merkle.SplitPath(to)
			}
		}
	}
	for i, r := range records {
		if r.Deleted {
			records[i].MovedTo = moved[r.Path]
		}
	}
}

// Merge returns the versions in the records of several heads: by path, the oldest first. blocksOf returns the blocks of
// a content, or nil if the store lacks any.
func Merge(records []format.Earlier, blocksOf func(merkle.Hash) merkle.BlockList) (all []Version) {
	records = slices.SortedFunc(slices.Values(records), func(a, b format.Earlier) int {
		return cmp.Or(strings.Compare(a.Path, b.Path), cmp.Compare(a.Entry.Version.Stamp, b.Entry.Version.Stamp), a.Until.Compare(b.Until))
	})
	recorded := make(map[Key][]time.Time)
	for _, r := range records {
		recorded[KeyOf(r)] = append(recorded[KeyOf(r)], r.Until)
	}
	records = slices.CompactFunc(records, func(a, b format.Earlier) bool { return KeyOf(a) == KeyOf(b) })
	for i, r := range records {
		if !isRestorable(r.Path, r.Entry) {
			continue
		}
		if i+1 < len(records) && hasMissed(r, records[i+1]) {
			successor := records[i+1].Entry
			if isSame(r.Entry, successor) {
				key := KeyOf(records[i+1])
				recorded[key] = append(recorded[key], recorded[KeyOf(r)]...)
				continue
			}
			r.Until, r.Deleted, r.MovedTo = timeOf(successor.Version.Stamp), false, ""
		}
		v := Version{Earlier: r, Stored: true, Recorded: recorded[KeyOf(r)]}
		if r.Entry.Kind == merkle.File && r.Entry.Size != 0 {
			v.Blocks = blocksOf(r.Entry.Content)
			v.Stored = v.Blocks.Size() == r.Entry.Size
		}
		all = append(all, v)
	}
	// Of two versions with one time, the one that was recorded with it comes last, and so keeps it.
	slices.SortStableFunc(all, func(a, b Version) int {
		return cmp.Or(strings.Compare(a.Path, b.Path), a.Until.Compare(b.Until), b.Recorded[0].Compare(a.Recorded[0]))
	})
	setSince(all)
	separate(all)
	return all
}

// separate keeps the versions of a path a millisecond apart, since a user names one by its time.
// A merge ends two at once.
func separate(all []Version) {
	for i := len(all) - 2; i >= 0; i-- {
		if latest := all[i+1].Until.Add(-time.Millisecond); all[i].Path == all[i+1].Path && all[i].Until.After(latest) {
			all[i].Until = latest
		}
	}
}

// hasMissed reports whether the writer of r was away while next replaced that version.
func hasMissed(r, next format.Earlier) bool {
	made := next.Entry.Version
	return r.Path == next.Path && made.Vector.Covers(r.Entry.Version.Vector) && timeOf(made.Stamp).Before(r.Until)
}

// setSince sets when each version came to its path: when its content was written, or when it was moved there.
func setSince(all []Version) {
	arrivals := make(map[string][]time.Time)
	for _, v := range all {
		if v.MovedTo != "" {
			arrivals[v.MovedTo] = append(arrivals[v.MovedTo], v.Until)
		}
	}
	for i := range all {
		v := &all[i]
		if written := timeOf(v.Entry.Version.Origin().Stamp); written.Before(v.Until) {
			v.Since = written
		} else if i > 0 && all[i-1].Path == v.Path { // its author's clock was ahead
			v.Since = all[i-1].Until
		} else {
			v.Since = time.Unix(0, min(v.Entry.MTime, v.Until.UnixNano()))
		}
		for _, at := range arrivals[v.Path] {
			if at.After(v.Since) && at.Before(v.Until) {
				v.Since = at
			}
		}
	}
}

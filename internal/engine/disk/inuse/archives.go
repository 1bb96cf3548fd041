package inuse

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"resonate/pkg/fs/safefs"
)

// A program may delete files while it packs them, as tar --remove-files does. Its archive is unfinished until then, so
// the deletions wait for it. Nothing tells an archive from a recording or a download, so the wait has limits.

const (
	// packTime is the longest time from the creation of an archive to the first deletion, and from one to the next.
	packTime = 10 * time.Minute
	// stallTime is how long an archive counts without a write or a deletion.
	stallTime = 15 * time.Second
	// renameTime is how long one counts that is gone, since the event of its rename may be yet to come.
	renameTime = time.Second
)

type archive struct {
	born   int64 // tells it from an earlier file of its name
	begun  time.Time
	packed time.Time // the last deletion that has waited for it, or its creation
	active time.Time // the last sign that it goes on
	seen   time.Time
}

// Archives are the new files that were open for writing when deletions were found, until they are sent. The zero value
// is empty. It belongs to the replica's loop.
type Archives struct{ files map[string]*archive }

// A Progress is how far a file is on its way to the peers.
type Progress uint8

// The values of a Progress.
const (
	Withheld Progress = iota // it is open, or something else keeps it
	UnderWay                 // it is being read or published
	Over                     // it is synced, or ignored
)

// Look adds the files that are open for writing, and follows the others. Call it before Precede.
func (as *Archives) Look(root *safefs.Root, open []string, progress func(path string) Progress, now time.Time) {
	for _, path := range open {
		born, _ := root.BirthTime(path) // else it counts as begun now
		if a := as.files[path]; a != nil && (born == 0 || born == a.born) || progress(path) == Over {
			continue
		}
		if as.files == nil {
			as.files = make(map[string]*archive)
		}
		begun := time.Unix(0, min(cmp.Or(born, now.UnixNano()), now.UnixNano()))
		as.files[path] = &archive{born: born, begun: begun, packed: begun}
	}
	for path, a := range as.files {
		info, err := root.Lstat(path)
		switch p := progress(path); {
		case p == Over, err != nil && now.Sub(a.seen) > renameTime:
			delete(as.files, path)
		case err != nil:
		case p == UnderWay:
			a.seen, a.active = now, now
		default:
			a.seen, a.active = now, later(a.active, time.Unix(0, info.MTime))
		}
	}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// Precede reports whether a deletion that was found at a time has to wait for an archive.
func (as *Archives) Precede(deleted, now time.Time) (waits bool) {
	for _, a := range as.files {
		if !a.begun.After(deleted) && now.Sub(a.packed) < packTime && now.Sub(a.active) < stallTime {
			a.packed, a.active, waits = later(a.packed, deleted), later(a.active, deleted), true
		}
	}
	return waits
}

// NoteRename follows an archive to its new name.
func (as *Archives) NoteRename(from, to string) {
	if a := as.files[from]; a != nil {
		delete(as.files, from)
		as.files[to] = a
	}
}

// Paths returns the paths of the archives.
func (as *Archives) Paths() []string { return slices.Collect(maps.Keys(as.files)) }

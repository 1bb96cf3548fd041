// Package pathview declares how the engine's packages read the replica's path table, which holds the work in progress
// at each path.
//
// A package asks the view directly, so its condition stands in its own code, and a word such as "incoming" means the
// same in all packages. A package's Host keeps only the questions that need more than the table.
package pathview

import (
	"iter"

	"resonate/merkle"
)

// Flags is a set of the kinds of work that are in progress at a path.
type Flags uint64

const (
	MustScan       Flags = 1 << iota // The path may differ from its record, and is about to be compared with it.
	Reading                          // The file is being hashed, or waits to be hashed again.
	Unsteady                         // The file changes during every read, so reading pauses for a while.
	OpenForWriting                   // A program had the file open for writing when it was read.
	Changed                          // The path differs from its record, and the change is not published yet.
	Held                             // A local change needs approval, or is being undone.
	Incoming                         // Versions are queued, and not applied yet.
	Problem                          // The path cannot be synced, and the status says why.
	PartlyRefused                    // This disk cannot store all attributes of the entry.

	// FlagCount is the number of these flags. The replica uses the higher bits for flags of its own.
	FlagCount = iota
)

// Unpublished matches a path that may have a local change which no peer knows yet.
const Unpublished = MustScan | Reading | Changed | Held

// Any reports whether f has at least one of the flags in set.
func (f Flags) Any(set Flags) bool { return f&set != 0 }

// A View reads the path table. Only the replica's loop may use it.
type View interface {
	// Flags returns the flags of a path.
	Flags(path string) Flags
	// Count returns how many paths have one flag.
	Count(flag Flags) int
	// With yields the paths that have one flag, in no particular order.
	With(flag Flags) iter.Seq[string]
	// Changes yields the local changes that are read and not published, including held ones. The attributes of a
	// deletion are nil.
	Changes() iter.Seq2[string, *merkle.Attributes]
	// IsDeleted reports whether the path is Changed, and the change is a deletion.
	IsDeleted(path string) bool
	// Versions returns the incoming versions of a path, in the order in which they will be applied.
	Versions(path string) []*merkle.Entry
	// IsInFlight reports whether the first incoming version of a path is being fetched or applied, and no local change
	// is in its way. Only such a version is safe to wait for: any other may be waiting for the caller's own lock.
	IsInFlight(path string) bool
}

// A Source is the part of a package's Host that provides the view.
type Source interface {
	Paths() View
}

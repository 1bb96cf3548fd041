package index

import (
	"math"

	"resonate/wire"
)

// A Mismatch means that the folder and the index are from different times, because one of them was restored from a
// backup. It is stored until the differences between the two are resolved. Times are in nanoseconds since 1970.
type Mismatch struct {
	Kind     MismatchKind
	AsOf     int64 // when the copy was made; for OldState, up to when the folder was synced
	Restored int64 // when the copy was put in place, or Undated; for OldState, 0 if the folder is not a copy
	Scanned  bool  // all differences were found, and some are still held
}

// A MismatchKind says what was restored. The values are part of the format.
type MismatchKind uint8

// The kinds of mismatches. Zero is none.
const (
	OldFolder MismatchKind = iota + 1 // the folder, with resonate's own files in it
	OldFiles                          // apparently only the user's files
	OldState                          // the index
	NewDisk                           // apparently nothing: the folder is an up-to-date copy
	Together                          // the folder and the index, from one backup
)

// Undated is Mismatch.Restored for a copy that has not kept the mtimes of its files.
const Undated = math.MinInt64

func (m *Mismatch) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.Kind)
	wire.Fixed(c, 2, &m.AsOf)
	wire.Fixed(c, 3, &m.Restored)
	flagField(c, 4, &m.Scanned)
}

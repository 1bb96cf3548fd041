package index

import (
	"cmp"
	"fmt"
	"math"

	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

// A Known lists the stamps that a member has reported as seen.
type Known struct {
	Node merkle.NodeID
	Seen merkle.Vector
}

// Meta is the state of the folder as a whole.
type Meta struct {
	Node     merkle.NodeID // whose index this is
	Boot     string        // the kernel's boot ID when the index was last opened
	Clean    bool          // the last run shut down cleanly
	Reserved merkle.Stamp  // no higher stamp was ever issued
	Seen     merkle.Vector // what this node has seen
	Horizon  merkle.Vector // what every member has seen
	Members  []Known
	Format   uint32 // version of the layout; set by Commit

	Rereading  bool  // files are being read again after an unclean boot
	RereadUpTo int64 // those with a later mtime are done

	Generation uint64       // grows with each commit that changes records; the folder stores it, too
	Synced     int64        // when a peer last had all of this node's changes, nanoseconds since 1970
	Delivered  merkle.Stamp // this node's last stamp when a peer last had the same tree
	Mismatch   Mismatch     // between the folder and this index

	XattrsSince int64 // records from before then lack the extended attributes; 0 if no release has ignored them

	Scanned int64 // the records have all changes from before then, by the last scan of the whole folder; 0: unknown

	Written int64  // when the records were saved, in nanoseconds since 1970; 0: by an earlier release
	Crash   *Crash // nil if no peer can have a version that this node made and lost
}

// IsCurrent reports whether the index has the format that earlier releases refuse.
func (m Meta) IsCurrent() bool { return m.Format == currentFormat }

// A Crash describes the last time that the machine went down without warning.
type Crash struct {
	Committed int64        // the time of the last commit before it, in nanoseconds since 1970
	Restarted int64        // the time of the first start after it
	Reserved  merkle.Stamp // upper bound of the stamps of saves that the disk has lost
	Floor     merkle.Stamp // stamps since the restart are greater than this, earlier ones are not
}

func (k *Crash) fields(c *wire.Codec) {
	wire.Fixed(c, 1, &k.Committed)
	wire.Fixed(c, 2, &k.Restarted)
	wire.Uint(c, 3, &k.Reserved)
	wire.Uint(c, 4, &k.Floor)
}

// metaFormat is the field number of Meta.Format. It and the key of the meta record must stay the same in all formats.
const metaFormat = 1

// fields encodes or decodes the fields of meta. Their numbers are part of the format.
func (m *Meta) fields(c *wire.Codec) {
	wire.Uint(c, metaFormat, &m.Format)
	wire.Array(c, 2, m.Node[:])
	wire.String(c, 3, &m.Boot)
	flagField(c, 4, &m.Clean)
	wire.Uint(c, 5, &m.Reserved)
	merkle.VectorField(c, 6, &m.Seen)
	merkle.VectorField(c, 7, &m.Horizon)
	wire.CheckedList(c, 8, &m.Members, (*Known).fields, (*Known).check)
	flagField(c, 20, &m.Rereading)
	wire.Fixed(c, 21, &m.RereadUpTo)
	wire.Uint(c, 22, &m.Generation)
	wire.Fixed(c, 23, &m.Synced)
	wire.Message(c, 24, m.Mismatch.fields)
	wire.Uint(c, 25, &m.Delivered)
	wire.Fixed(c, 26, &m.XattrsSince)
	wire.Fixed(c, 27, &m.Scanned)
	wire.Fixed(c, 9, &m.Written)
	wire.Optional(c, 10, &m.Crash, (*Crash).fields)
}

func (k *Known) fields(c *wire.Codec) {
	wire.FullArray(c, 1, k.Node[:])
	merkle.VectorField(c, 2, &k.Seen)
}

func (k *Known) check() error {
	if k.Node.IsZero() {
		return fmt.Errorf("member without node ID: %w", merkle.ErrFormat)
	}
	return nil
}

// check returns an error if m could not be read back. Decoding it would take far longer, if many nodes have changed the
// folder.
func (m *Meta) check() error {
	err := cmp.Or(m.Seen.Check(), m.Horizon.Check())
	for _, k := range m.Members {
		err = cmp.Or(err, k.check(), k.Seen.Check())
	}
	return err
}

func appendMeta(b []byte, m Meta) []byte { return wire.Append(b, m.fields) }

// decodeMeta reads what appendMeta wrote. For a newer format it returns errNewer.
func decodeMeta(b []byte) (m Meta, err error) {
	if err := checkFormat(b); err != nil {
		return m, err
	}
	err = strict.Decode(b, m.fields)
	return m, err
}

func checkFormat(b []byte) error {
	var found uint64
	err := strict.Fields(b, func(f wire.Field) error {
		if f.Number == metaFormat {
			found = f.Uint
		}
		return nil
	})
	switch {
	case err != nil:
		return err
	case found == 0 || found > math.MaxUint32:
		return fmt.Errorf("format %d: %w", found, merkle.ErrFormat)
	case found > currentFormat:
		return fmt.Errorf("%w (format %d, this version supports %d)", errNewer, found, currentFormat)
	}
	return nil
}

// A Mismatch means that the folder and the index are from different times, because one of them was restored from a
// backup. It is stored until the differences between the two are resolved. Times are in nanoseconds since 1970.
type Mismatch struct {
	Kind     MismatchKind
	AsOf     int64 // when the copy was made; for OldState, up to when the folder was synced
	Restored int64 // when the copy was put in place, or Undated; for OldState, 0 if the folder is not a copy
	Scanned  bool  // all differences were found, and some are still held
	Rounded  bool  // the copy has kept only whole seconds of its mtimes
	Partial  bool  // for NewDisk: a missing file need not be a deletion
}

// A MismatchKind says what was restored. The values are part of the format.
type MismatchKind uint8

// The kinds of mismatches. Zero is none. Package migrate drops 2, 6 and 7, which must not be used again.
const (
	OldFolder MismatchKind = 1 // the folder, with resonate's own files in it
	OldState  MismatchKind = 3 // the index
	NewDisk   MismatchKind = 4 // apparently nothing: the folder is an up-to-date copy
	Together  MismatchKind = 5 // the folder and the index, from one backup
)

// Undated is Mismatch.Restored for a copy that has not kept the mtimes of its files.
const Undated = math.MinInt64

func (m *Mismatch) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.Kind)
	wire.Fixed(c, 2, &m.AsOf)
	wire.Fixed(c, 3, &m.Restored)
	flagField(c, 4, &m.Scanned)
	flagField(c, 5, &m.Rounded)
	flagField(c, 6, &m.Partial)
}

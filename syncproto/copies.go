package syncproto

import (
	"slices"
	"strings"

	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

// A tree also has the paths that its node ignores, cannot store or has not downloaded. So equal trees do not show that
// a peer has a file. These messages ask it. The store is not asked.

// A CopyQuery asks which synced paths a peer does not store. The peer examines a limited number of paths, and sends a
// CopyAnswer.
type CopyQuery struct {
	ID    uint64 // chosen by the asker
	Path  string // this path, and all below it; "": the whole folder
	After string // the Next of the previous answer; "": begin with Path

	// With Await, Path is a file, and the peer delays its answer until its tree has seen this version of it. So the
	// answer arrives with the acknowledgement. With Fetch too, a lazy peer first downloads the file.
	Await *merkle.Vector
	Fetch bool
}

// An EntryQuery asks what a peer's tree has at some paths. The peer sends its Root, and then a CopyAnswer with Entries.
// A query without paths gets no Root.
type EntryQuery struct {
	ID    uint64   // chosen by the asker
	Paths []string // at most MaxQueried

	// Wanted says that the asker looks for a source of these files. The peer then sends no Root, and answers with
	// LackWithheld for a file that it has and ignores. It announces each file that it lacks when it can serve it.
	Wanted bool
}

// A CopyAnswer answers a CopyQuery or an EntryQuery.
type CopyAnswer struct {
	ID       uint64
	Scanning bool          // the sender does not know its disk yet, and lists nothing
	Lacking  []MissingPath // at most MaxLacking; a directory stands for its contents
	Next     string        // the last path that was examined; "": none is left
	Entries  []Queried     // for each path of an EntryQuery

	// Exact says that the sender had seen the version in Await, or has set Why in Entries.
	Exact bool
	// Complete, in the answer to a query with Await, says that the sender stores all files of its tree, and each one
	// that it acknowledges from now on. An answer with the ID 0 withdraws that.
	Complete bool
}

// A Shortfall counts the paths at which the sender's folder differs from its tree for a lasting reason. It is sent
// unasked whenever the counts change. They are 0 at the start of a session.
type Shortfall struct {
	Refused uint32 // its disk cannot store them, or some of their attributes
	Held    uint32 // they have local changes that are not sent
	// NotStored counts the files that are not on its disk, if it is lazy or has ignore patterns of its own.
	NotStored uint32

	Blocked  string // the first problem that blocks its sync, at most maxReason bytes
	Scanning bool   // its first scan has not ended

	// InUse has the files that programs have open on its machine, while versions wait for them; at most MaxInUse.
	InUse []string

	NearlyFull bool // contents that it has not asked for may not fit on its disk, or within its rate limit

	// Places has paths at or below which all its held changes and problems are; none if they are too many. LeftOut has
	// those of the receiver's Places that the sender leaves out. Each has at most MaxPlaces bytes.
	Places, LeftOut []string

	Waits []Wait // of the versions that have been announced to it; at most MaxWaits
}

// MaxPlaces bounds a list of places in a Shortfall, in bytes, with one between two paths.
const MaxPlaces = 16 << 10

// placesField defines a field of paths that are separated by zero bytes.
func placesField(c *wire.Codec, n wire.Number, paths *[]string) {
	joined := strings.Join(*paths, "\x00")
	switch wire.String(c, n, &joined); {
	case len(joined) > MaxPlaces:
		c.Fail(malformed("places of %d bytes", len(joined)))
	case joined != "" && !c.Writing():
		*paths = strings.Split(joined, "\x00")
	}
}

// MaxInUse is how many open files a Shortfall names.
const MaxInUse = 16

// Equal reports whether two shortfalls say the same.
func (m Shortfall) Equal(o Shortfall) bool {
	return m.Refused == o.Refused && m.Held == o.Held && m.NotStored == o.NotStored && m.Blocked == o.Blocked &&
		m.Scanning == o.Scanning && m.NearlyFull == o.NearlyFull && slices.Equal(m.InUse, o.InUse) &&
		slices.Equal(m.Places, o.Places) && slices.Equal(m.LeftOut, o.LeftOut) && slices.EqualFunc(m.Waits, o.Waits, Wait.equal)
}

// A MissingPath is a synced path that a node does not store.
type MissingPath struct {
	Path string
	Why  MissingReason
}

// A MissingReason says why a node does not store a synced path. The numbers are part of the format. An unknown one
// counts as LackMissing.
type MissingReason uint8

// The values of MissingReason.
const (
	LackNone          MissingReason = 0
	LackMissing       MissingReason = 1 // it is about to be fetched
	LackIgnored       MissingReason = 2
	LackName          MissingReason = 3 // the disk refuses the name, or treats it as another
	LackLink          MissingReason = 4 // the disk has no symbolic links
	LackNotDownloaded MissingReason = 5
	LackChanged       MissingReason = 6 // the file on disk is damaged, or has a change that is not sent
	LackUnselected    MissingReason = 7
	LackLeaving       MissingReason = 8  // it is still on the disk, but unselected
	LackHeld          MissingReason = 9  // the version in Await is not applied until a user acts, as on a held change or an open file
	LackWithheld      MissingReason = 10 // a node that has the content ignores it
)

// A Queried describes the entry of a path.
type Queried struct {
	Attributes merkle.Hash   // its merkle.Entry.ContentHash; zero if the path has no live entry
	Why        MissingReason // why the sender does not store it
}

// Limits of the lists in these messages.
const (
	MaxLacking = 32
	MaxQueried = 1024
)

func (m *CopyQuery) kind() Kind { return KindCopyQuery }

func (m *CopyQuery) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.ID)
	wire.String(c, 2, &m.Path)
	wire.String(c, 3, &m.After)
	wire.Optional(c, 4, &m.Await, func(v *merkle.Vector, c *wire.Codec) { merkle.VectorField(c, 1, v) })
	wire.Bool(c, 5, &m.Fetch)
}

func (m *CopyQuery) check() error { return checkOptionalPaths(m.Path, m.After) }

func (m *EntryQuery) kind() Kind { return KindEntryQuery }

func (m *EntryQuery) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.ID)
	wire.Strings(c, 2, &m.Paths, MaxQueried)
	wire.Bool(c, 3, &m.Wanted)
}

func (m *EntryQuery) check() error {
	if len(m.Paths) > MaxQueried {
		return malformed("query for more than %d paths", MaxQueried)
	}
	return checkPaths(m.Paths)
}

func (m *CopyAnswer) kind() Kind { return KindCopyAnswer }

func (m *CopyAnswer) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.ID)
	wire.Bool(c, 2, &m.Scanning)
	wire.List(c, 3, &m.Lacking, MaxLacking, func(l *MissingPath, c *wire.Codec) {
		wire.String(c, 1, &l.Path)
		wire.Uint(c, 2, &l.Why)
	})
	wire.String(c, 4, &m.Next)
	wire.List(c, 5, &m.Entries, MaxQueried, func(q *Queried, c *wire.Codec) {
		wire.Array(c, 1, q.Attributes[:])
		wire.Uint(c, 2, &q.Why)
	})
	wire.Bool(c, 6, &m.Exact)
	wire.Bool(c, 7, &m.Complete)
}

func (m *CopyAnswer) check() error {
	if len(m.Lacking) > MaxLacking || len(m.Entries) > MaxQueried {
		return malformed("answer with more than %d lacking paths or %d entries", MaxLacking, MaxQueried)
	}
	if err := checkEach(m.Lacking, func(l *MissingPath) error { return checkPath(l.Path) }); err != nil {
		return err
	}
	return checkOptionalPaths(m.Next)
}

func (m *Shortfall) kind() Kind { return KindShortfall }

func (m *Shortfall) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.Refused)
	wire.Uint(c, 2, &m.Held)
	wire.Uint(c, 3, &m.NotStored)
	inUse := strings.Join(m.InUse, "\x00")
	if wire.String(c, 4, &inUse); inUse != "" && !c.Writing() {
		m.InUse = strings.SplitN(inUse, "\x00", MaxInUse) // check refuses the zero bytes of any further ones
	}
	wire.String(c, 5, &m.Blocked)
	wire.Bool(c, 6, &m.Scanning)
	wire.Bool(c, 7, &m.NearlyFull)
	placesField(c, 8, &m.Places)
	placesField(c, 9, &m.LeftOut)
	wire.List(c, 10, &m.Waits, MaxWaits, (*Wait).fields)
}

func (m *Shortfall) check() error {
	if len(m.Blocked) > maxReason {
		return malformed("problem of %d bytes", len(m.Blocked))
	}
	if len(m.InUse) > MaxInUse {
		return malformed("more than %d open files", MaxInUse)
	}
	for _, w := range m.Waits {
		if err := w.check(); err != nil {
			return err
		}
	}
	return checkPaths(slices.Concat(m.InUse, m.Places, m.LeftOut))
}

// checkOptionalPaths checks the paths that are not empty.
func checkOptionalPaths(paths ...string) error {
	return checkEach(paths, func(path *string) error {
		if *path == "" {
			return nil
		}
		return checkPath(*path)
	})
}

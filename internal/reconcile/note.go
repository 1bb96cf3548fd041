package reconcile

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"

	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

// NotesDir is where the notes are in the tree. It does not exist on any disk.
const NotesDir = ".resonate-moves"

// A MoveNote records a move, so that a node can repeat it whenever it hears of it: see Follow. In the tree it is a
// tombstone with one more field. So it is stored and relayed like any entry, also by releases that do not read it, and
// it expires when every member has seen the move. A MoveNote is immutable.
type MoveNote struct {
	Path  string        // in the tree
	Entry *merkle.Entry // the same

	Kind               NoteKind
	From, To           string
	By                 Author
	State, TargetState merkle.Hash // of the subtrees at From and To, before the move
	Edited             bool        // the file was published with an edit, so its old content never had the new name

	GivesWayTo merkle.Component // the user's move that has chosen To; zero: this is a user's move

	// An exact note applies only to a subtree that equals State. It has no floor and no recent versions.
	Exact   bool
	Floor   merkle.Vector // every member had all changes up to here
	Seen    merkle.Vector // the mover had all changes up to here
	recent  []recentVersion
	parents []parent
}

// A recentVersion is a version that the floor does not cover, with the paths that had it before the move.
type recentVersion struct {
	entry *merkle.Entry // a tombstone, or a bare directory for anything live
	paths []byte        // a pathKey for each
}

// A pathKey stands for a path below the source of a move. It keeps the note of a large tree small.
type pathKey [8]byte

func keyOf(relative string) pathKey {
	hash := merkle.HashBlock([]byte(relative))
	return pathKey(hash[:len(pathKey{})])
}

// A parent is a directory that leads to the target, and that a member may lack.
type parent struct {
	length uint32 // of its path, which is a prefix of the target
	entry  *merkle.Entry
}

const (
	noteField   = 3                         // of an entry; part of the format
	sourceField = 1                         // of a note
	maxNote     = merkle.MaxEntry - 128<<10 // leaves room for the longest vector
	maxRecent   = 1 << 14                   // different versions
	maxParents  = 256
	maxNotePath = 64 << 10
)

// NewNote returns the note of a move that is about to be made in t.
func NewNote(t *merkle.Tree, from, to string, by Author, seen, horizon merkle.Vector) *MoveNote {
	floor := horizon.Meet(seen) // a new or restored node may lack what the others have
	n := ExactNote(from, to, by)
	n.State, n.TargetState = t.State(from), t.State(to)
	bare := *n
	for dir := parentOf(to); dir != "" && !isBelow(from, dir); dir = parentOf(dir) {
		if e := t.Get(dir); e.IsDir() && !floor.Covers(e.Version.Vector) {
			n.parents = append(n.parents, parent{uint32(len(dir)), e})
		}
	}
	exact := *n
	if !inTrash(to) { // an edit must not follow its file there
		n.Exact, n.Floor, n.Seen, n.recent = false, floor, seen, recentVersions(t, from, floor)
	}
	version := tombstoneAfter(nil, Author{Node: by.Node, Stamp: by.Stamp}).Version
	switch {
	case n.encode(version):
		return n
	case exact.encode(version):
		return &exact
	}
	bare.encode(version)
	return &bare
}

// AsEdited returns the note of a move of a file that is published together with an edit.
func (n *MoveNote) AsEdited() *MoveNote {
	return n.changed(func(n *MoveNote) { n.Edited = true })
}

// AsGivingWay returns the note of a move that gives way to winner.
func (n *MoveNote) AsGivingWay(winner *MoveNote) *MoveNote {
	return n.changed(func(n *MoveNote) { n.GivesWayTo = winner.rank() })
}

// changed returns a copy of n with a change, or n if that would be too large.
func (n *MoveNote) changed(change func(*MoveNote)) *MoveNote {
	c := *n
	if change(&c); !c.encode(n.Entry.Version) {
		return n
	}
	return &c
}

// ExactNote returns a note without an entry: of a move whose source is the same here as it was for the mover.
func ExactNote(from, to string, by Author) *MoveNote {
	return &MoveNote{Path: NotePath(by), From: from, To: to, By: by, Exact: true}
}

// NotePath returns the path of the note of a move.
func NotePath(by Author) string {
	return NotesDir + "/" + by.Node.String() + "-" + strconv.FormatUint(uint64(by.Stamp), 10)
}

// IsNotePath reports whether a path is at or below NotesDir.
func IsNotePath(path string) bool { return isBelow(path, NotesDir) }

func recentVersions(t *merkle.Tree, from string, floor merkle.Vector) (list []recentVersion) {
	places := make(map[string]int)
	var encoded []byte
	for path, e := range subtree(t, from) {
		if floor.Covers(e.Version.Vector) {
			continue
		}
		bare := merkle.Entry{Kind: merkle.Tombstone, Version: e.Version}
		if e.Live() {
			bare.Kind = merkle.Dir
		}
		encoded = bare.Append(encoded[:0])
		i, known := places[string(encoded)]
		if !known {
			i, places[string(encoded)], list = len(list), len(list), append(list, recentVersion{entry: new(bare)})
		}
		key := keyOf(path[len(from):])
		list[i].paths = append(list[i].paths, key[:]...)
	}
	return list
}

// inTrash reports whether a path is in a directory where desktops or editors keep deleted files.
func inTrash(path string) bool {
	for name := range strings.SplitSeq(strings.ToLower(parentOf(path)), "/") {
		if strings.HasPrefix(name, ".trash") || name == "trash" || name == "$recycle.bin" {
			return true
		}
	}
	return false
}

// encode sets the entry of n. It returns false if n is too large.
func (n *MoveNote) encode(v merkle.Version) bool {
	if len(n.recent) > maxRecent || len(n.parents) > maxParents {
		return false
	}
	tombstone := merkle.Entry{Kind: merkle.Tombstone, Version: v}
	message := wire.Append(nil, n.fields)
	e, err := merkle.DecodeEntry(wire.AppendBytes(tombstone.Append(nil), noteField, message))
	n.Entry = e
	return err == nil && len(message) <= maxNote
}

var noteFormat = wire.Format{Err: merkle.ErrFormat}

// ParseNote returns the note in the entry of a path, or nil if that is no valid note. The caller checks whether From
// and To are allowed in a folder.
func ParseNote(path string, e *merkle.Entry) *MoveNote {
	if e == nil || e.Live() || !IsNotePath(path) {
		return nil
	}
	if n := NoteIn(e); n != nil && n.Path == path {
		return n
	}
	return nil
}

// NoteIn is ParseNote for an entry whose path is not known.
func NoteIn(e *merkle.Entry) *MoveNote {
	n := &MoveNote{Entry: e}
	err := merkle.Fields(e.Append(nil), func(f wire.Field) error {
		if f.Number == noteField {
			return noteFormat.Decode(f.Bytes, n.fields)
		}
		return nil
	})
	if n.Path = NotePath(n.By); err != nil || n.check() != nil {
		return nil
	}
	return n
}

// sourceIn returns From of the note in an encoded entry, which must be a valid one.
func sourceIn(entry []byte) string {
	return string(lastField(lastField(entry, noteField), sourceField))
}

func lastField(message []byte, number wire.Number) (value []byte) {
	_ = merkle.Fields(message, func(f wire.Field) error {
		if f.Number == number {
			value = f.Bytes
		}
		return nil
	})
	return value
}

func (n *MoveNote) isEncodedIn(c merkle.Encoding) bool {
	var a, b [512]byte
	return bytes.Equal(n.Entry.Append(a[:0]), c.Append(b[:0]))
}

// fields encodes or decodes a note. The numbers are part of the format.
func (n *MoveNote) fields(c *wire.Codec) {
	wire.String(c, sourceField, &n.From)
	wire.String(c, 2, &n.To)
	wire.Array(c, 3, n.By.Node[:])
	wire.Uint(c, 4, &n.By.Stamp)
	wire.Uint(c, 5, &n.By.Token.Generation)
	wire.Uint(c, 6, &n.By.Token.Index)
	wire.Uint(c, 7, &n.By.Uncertain.Since)
	wire.Uint(c, 8, &n.By.Uncertain.First)
	wire.Array(c, 9, n.State[:])
	wire.Array(c, 10, n.TargetState[:])
	wire.Bool(c, 12, &n.Exact)
	merkle.VectorField(c, 13, &n.Floor)
	wire.List(c, 14, &n.recent, maxRecent, func(r *recentVersion, c *wire.Codec) {
		merkle.EntryField(c, 1, &r.entry)
		wire.Alias(c, 2, &r.paths)
	})
	wire.List(c, 15, &n.parents, maxParents, func(p *parent, c *wire.Codec) {
		wire.Uint(c, 1, &p.length)
		merkle.EntryField(c, 2, &p.entry)
	})
	wire.Optional(c, 16, &n.By.Behind, func(v *merkle.Vector, c *wire.Codec) { merkle.VectorField(c, 1, v) })
	wire.Uint(c, 17, &n.Kind)
	merkle.VectorField(c, 18, &n.Seen)
	wire.Bool(c, 19, &n.Edited)
	wire.Array(c, 20, n.GivesWayTo.Node[:])
	wire.Uint(c, 21, &n.GivesWayTo.Stamp)
}

func (n *MoveNote) check() error {
	badVersion := func(r recentVersion) bool { return r.entry == nil || len(r.paths)%len(pathKey{}) != 0 }
	badParent := func(p parent) bool {
		return !p.entry.IsDir() || uint64(p.length) >= uint64(len(n.To)) || n.To[p.length] != '/'
	}
	switch {
	case !isMovable(n.From), !isMovable(n.To), isBelow(n.From, n.To), isBelow(n.To, n.From):
		return errors.New("invalid names")
	case n.Entry.Live(), n.By.Stamp == 0, !n.SeenBy(n.Entry):
		return errors.New("the entry does not belong to the move")
	case slices.ContainsFunc(n.recent, badVersion), slices.ContainsFunc(n.parents, badParent):
		return errors.New("invalid list")
	}
	return nil
}

func isMovable(path string) bool {
	for name := range strings.SplitSeq(path, "/") {
		if name == "" || name == "." || name == ".." {
			return false
		}
	}
	return len(path) <= maxNotePath && !strings.Contains(path, "\x00") && !IsNotePath(path)
}

// Withdrawn reports whether nobody is to follow the move any more: a user has saved a file by way of a backup name, or
// has deleted the new name. Such a note no longer describes its source.
func (n *MoveNote) Withdrawn() bool { return n.overtaken() && n.State.IsZero() }

// overtaken reports whether a user has used the old name again, or has deleted the new one. What is at the old name is
// then not what was moved. The move is still followed, unless the note is also withdrawn.
func (n *MoveNote) overtaken() bool {
	return n.Entry != nil && (n.Entry.Version.Author != n.By.Node || n.Entry.Version.Stamp != n.By.Stamp)
}

// Withdraw returns the note that replaces n because of the version v.
func (n *MoveNote) Withdraw(v merkle.Version) *MoveNote {
	w := ExactNote(n.From, n.To, n.By)
	w.Kind = n.Kind
	w.encode(tombstoneAfter(n.Entry.Version.Vector, Author{Node: v.Author, Stamp: v.Stamp}).Version)
	return w
}

// Awaiting returns n so that it does not expire before every member has seen a later move of the same source. The
// author of n needs it to give way.
func (n *MoveNote) Awaiting(later *MoveNote) *MoveNote {
	kept, v := *n, n.Entry.Version
	v.Vector = v.Vector.With(later.By.Node, later.By.Stamp)
	kept.Entry = n.Entry.WithVersion(v)
	return &kept
}

// SeenBy reports whether the version e, which may be nil, has seen the move.
func (n *MoveNote) SeenBy(e *merkle.Entry) bool { return e != nil && n.In(e.Version.Vector) }

// In reports whether a vector includes the move.
func (n *MoveNote) In(v merkle.Vector) bool { return v.Of(n.By.Node) >= n.By.Stamp }

// Vacated reports whether nothing is left at the old name in a tree.
func (n *MoveNote) Vacated(t *merkle.Tree) bool { return !t.Get(n.From).Live() && !t.HasLive(n.From) }

// NewName returns the name after the move of a path at or below From.
func (n *MoveNote) NewName(path string) string { return n.To + path[len(n.From):] }

// CompareNotes orders notes as they are followed.
func CompareNotes(a, b *MoveNote) int {
	return cmp.Or(cmp.Compare(a.By.Stamp, b.By.Stamp), bytes.Compare(a.By.Node[:], b.By.Node[:]))
}

// tombstoneAfter returns a tombstone that has seen a vector.
func tombstoneAfter(seen merkle.Vector, by Author) *merkle.Entry {
	return Publish(&merkle.Entry{Version: merkle.Version{Vector: seen}}, nil, by)
}

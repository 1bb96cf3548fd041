package syncproto

import (
	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

// AskLevels requests levels of the peer's tree, for up to maxPlaces places.
type AskLevels struct{ Places []merkle.BucketID }

// Levels answers AskLevels, in the order of the request. An answer may span several messages, each with up to maxPlaces
// levels.
type Levels struct{ List []merkle.Level }

// AskEntries requests announcements of the entries at up to MaxPaths paths.
type AskEntries struct{ Paths []string }

// AskSubtrees requests announcements of all entries below up to MaxPaths paths.
type AskSubtrees struct{ Paths []string }

func (m *AskLevels) kind() Kind { return KindAskLevels }

func (m *AskLevels) fields(c *wire.Codec) { wire.List(c, 1, &m.Places, maxPlaces, placeFields) }

func (m *AskLevels) check() error {
	if len(m.Places) > maxPlaces {
		return malformed("more than %d places", maxPlaces)
	}
	return checkEach(m.Places, func(p *merkle.BucketID) error { return checkLevel(&merkle.Level{BucketID: *p}) })
}

func placeFields(p *merkle.BucketID, c *wire.Codec) {
	wire.String(c, 1, &p.Dir)
	wire.String(c, 2, &p.Prefix)
}

func (m *Levels) kind() Kind { return KindLevels }

func (m *Levels) fields(c *wire.Codec) { wire.List(c, 1, &m.List, maxPlaces, levelFields) }

func levelFields(l *merkle.Level, c *wire.Codec) {
	placeFields(&l.BucketID, c)
	wire.List(c, 3, &l.Items, merkle.MaxItems, itemFields)
	if c.Writing() && l.Branches != nil || c.Next() == 4 {
		branchesField(c, 4, l)
	}
}

// branchesField encodes or decodes a field of sixteen concatenated hashes.
func branchesField(c *wire.Codec, n wire.Number, l *merkle.Level) {
	var row [16 * merkle.HashSize]byte
	if c.Writing() {
		for i := range l.Branches {
			copy(row[i*merkle.HashSize:], l.Branches[i][:])
		}
	}
	if wire.FullArray(c, n, row[:]); !c.Writing() {
		l.Branches = new([16]merkle.Hash)
		for i := range l.Branches {
			l.Branches[i] = merkle.Hash(row[i*merkle.HashSize:])
		}
	}
}

func itemFields(i *merkle.Item, c *wire.Codec) {
	wire.String(c, 1, &i.Name)
	shortEntry, shortBelow := c.Writing() && isShort(i.Entry), c.Writing() && isShort(i.Below)
	if !shortEntry {
		wire.Array(c, 2, i.Entry[:])
	}
	if !shortBelow {
		wire.Array(c, 3, i.Below[:])
	}
	if shortEntry || !c.Writing() {
		wire.Array(c, 4, i.Entry[:shortHash])
	}
	if shortBelow || !c.Writing() {
		wire.Array(c, 5, i.Below[:shortHash])
	}
}

// shortHash is how many bytes of its hashes an item needs. They are only compared with those of the same name, and a
// chance match delays one change until that path changes again.
const shortHash = 8

func isShort(h merkle.Hash) bool { return h == shorten(h) }

func shorten(h merkle.Hash) merkle.Hash {
	clear(h[shortHash:])
	return h
}

// Shorten cuts the hashes of the items.
func (m *Levels) Shorten() {
	for _, l := range m.List {
		for i, item := range l.Items {
			l.Items[i].Entry, l.Items[i].Below = shorten(item.Entry), shorten(item.Below)
		}
	}
}

func (m *Levels) check() error {
	if len(m.List) > maxPlaces {
		return malformed("more than %d levels", maxPlaces)
	}
	return checkEach(m.List, checkLevel)
}

// checkLevel adds the protocol's limits to merkle's own check: each item's full path must fit MaxPath, and the trie
// must not be deeper than a name's hash is long.
func checkLevel(l *merkle.Level) error {
	if err := l.Check(); err != nil {
		return err
	}
	if l.Dir != "" {
		if err := checkPath(l.Dir); err != nil {
			return err
		}
	}
	if l.Branches != nil && len(l.Prefix) >= 2*merkle.HashSize-1 {
		return malformed("trie deeper than the %d nibbles of a hash", 2*merkle.HashSize)
	}
	for _, i := range l.Items {
		if len(i.Name) > maxName || len(l.Dir)+1+len(i.Name) > MaxPath {
			return malformed("name of %d bytes in %.200q", len(i.Name), l.Dir)
		}
	}
	return nil
}

func (m *AskEntries) kind() Kind { return KindAskEntries }

func (m *AskEntries) fields(c *wire.Codec) { wire.Strings(c, 1, &m.Paths, MaxPaths) }

func (m *AskEntries) check() error { return checkPaths(m.Paths) }

func (m *AskSubtrees) kind() Kind { return KindAskSubtrees }

func (m *AskSubtrees) fields(c *wire.Codec) { wire.Strings(c, 1, &m.Paths, MaxPaths) }

func (m *AskSubtrees) check() error { return checkPaths(m.Paths) }

func checkPaths(paths []string) error {
	if len(paths) > MaxPaths {
		return malformed("more than %d paths", MaxPaths)
	}
	return checkEach(paths, func(p *string) error { return checkPath(*p) })
}

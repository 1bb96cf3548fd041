package dryrun

import (
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/text/textmerge"
)

// A listingLine is one line of JSON in a listing that is sent: see docs/dev/protocol.md. It has the header, an item,
// the end, an error, or nothing as a sign of life.
type listingLine struct {
	Header *Header `json:"listing,omitempty"`

	// These describe the file on disk, or else the synced version.
	Path    []byte `json:"path,omitempty"`
	Kind    string `json:"kind,omitempty"`
	Mode    string `json:"mode,omitempty"`
	Size    int64  `json:"size,omitempty"`
	Content []byte `json:"content,omitempty"`
	Version []byte `json:"version,omitempty"`
	Edited  bool   `json:"edited,omitempty"`

	Entry   []byte   `json:"entry,omitempty"`
	Disk    string   `json:"disk,omitempty"` // the kind on disk, where the fields above describe the synced version
	Held    Hold     `json:"held,omitempty"`
	Lacking bool     `json:"lacking,omitempty"`
	Ignored bool     `json:"ignored,omitempty"`
	Refused bool     `json:"refused,omitempty"`
	Unsent  bool     `json:"unsent,omitempty"`
	Aside   bool     `json:"aside,omitempty"`
	Problem string   `json:"problem,omitempty"`
	Rules   []byte   `json:"rules,omitempty"`
	Bases   [][]byte `json:"bases,omitempty"`
	Texts   [][]byte `json:"texts,omitempty"` // of the bases, and last of the entry; empty: not at hand

	Unlisted bool `json:"unlisted,omitempty"`

	End   bool   `json:"end,omitempty"`
	Error string `json:"error,omitempty"`
}

// A Vector is a merkle.Vector that JSON has in its canonical encoding.
type Vector merkle.Vector

// MarshalText implements encoding.TextMarshaler.
func (v Vector) MarshalText() ([]byte, error) {
	return base64.StdEncoding.AppendEncode(nil, merkle.EncodeVector(merkle.Vector(v))), nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (v *Vector) UnmarshalText(text []byte) error {
	encoded, err := base64.StdEncoding.AppendDecode(nil, text)
	if err != nil {
		return err
	}
	decoded, err := merkle.DecodeVector(encoded)
	*v = Vector(decoded)
	return err
}

// lineOf returns the line of an item. It sends texts while they fit into budget, which it reduces.
func lineOf(it Item, budget *int) listingLine {
	it.complete()
	l := listingLine{
		Path: []byte(it.Path), Version: merkle.EncodeVector(it.Synced), Edited: it.Edited, Held: it.Held,
		Lacking: it.Lacking, Ignored: it.Ignored, Refused: it.Refused, Unsent: it.Unsent, Problem: it.Problem,
		Unlisted: it.Unlisted, Aside: it.Aside,
	}
	disk := cmp.Or(it.Found, &merkle.Attributes{Kind: merkle.Tombstone})
	switch {
	case it.Edited || it.Found != nil && !it.Ignored && !it.Lacking:
		l.describe(disk)
	case it.Entry != nil:
		l.describe(&it.Entry.Attributes)
		fallthrough
	default:
		l.Disk = disk.Kind.String()
	}
	if it.Entry != nil {
		l.Entry = it.Entry.Append(nil)
	}
	if reconcile.IsNotePath(it.Path) && len(l.Entry) > maxLineTexts { // its move is listed in parts
		l.Entry = nil
	}
	if len(it.Rules) <= maxLineTexts {
		l.Rules = it.Rules
	}
	if len(it.Bases) > 0 && it.Entry.Live() {
		l.addBases(it, budget)
	}
	return l
}

func (l *listingLine) describe(a *merkle.Attributes) {
	l.Kind = a.Kind.String()
	switch a.Kind {
	case merkle.File:
		l.Mode, l.Size, l.Content = fmt.Sprintf("%04o", a.Mode), a.Size, []byte(a.Content.String())
	case merkle.Dir:
		l.Mode = fmt.Sprintf("%04o", a.Mode)
	case merkle.Symlink:
		l.Content = []byte(a.Target)
	}
}

// addBases adds what a merge needs: the newest versions first, as far as the line has room.
func (l *listingLine) addBases(it Item, budget *int) {
	room := maxLineTexts - len(l.Rules)
	for _, e := range it.Bases {
		l.Bases = append(l.Bases, e.Append(nil))
		room -= len(l.Bases[len(l.Bases)-1])
	}
	if room < 0 {
		l.Bases, l.Unlisted = nil, true
		return
	}
	l.Texts = make([][]byte, len(it.Bases)+1)
	for i, e := range slices.Backward(append(slices.Clip(it.Bases), it.Entry)) {
		if e.Size > int64(min(room, *budget)) {
			l.Unlisted = l.Unlisted || e.Size <= textmerge.MaxBytes
			return
		}
		if l.Texts[i] = it.text(e); l.Texts[i] == nil && e == it.Entry {
			return // it cannot be merged
		}
		room, *budget = room-len(l.Texts[i]), *budget-len(l.Texts[i])
	}
}

// item is the reverse of lineOf. It drops texts beyond the budget.
func (l *listingLine) item(budget *int) (it Item, err error) {
	it = Item{
		Path: string(l.Path), Edited: l.Edited, Held: l.Held, Lacking: l.Lacking, Ignored: l.Ignored, Refused: l.Refused,
		Unsent: l.Unsent, Problem: l.Problem, Rules: l.Rules, Unlisted: l.Unlisted, Aside: l.Aside,
	}
	if err := folder.Allowed(it.Path); err != nil {
		return it, err
	}
	if it.Synced, err = merkle.DecodeVector(l.Version); err != nil {
		return it, err
	}
	if it.Found = describe(l.Kind, l.Mode, l.Size, string(l.Content)); l.Disk != "" {
		it.Found = describe(l.Disk, "", 0, "")
	}
	if l.Entry != nil {
		if it.Entry, err = merkle.DecodeEntry(l.Entry); err != nil {
			return it, err
		}
	}
	if len(l.Bases) > index.MaxBefore+1 || len(l.Texts) > len(l.Bases)+1 {
		return it, errors.New("too many earlier versions")
	}
	for _, encoded := range l.Bases {
		e, err := merkle.DecodeEntry(encoded)
		if err != nil {
			return it, err
		}
		it.Bases = append(it.Bases, e)
	}
	texts := make(map[merkle.Hash][]byte)
	for i, e := range append(slices.Clip(it.Bases), it.Entry)[:len(l.Texts)] {
		if *budget -= len(l.Texts[i]); e != nil && len(l.Texts[i]) > 0 && *budget >= 0 {
			texts[e.Content] = l.Texts[i]
		}
	}
	if len(texts) > 0 {
		it.Text = func(e *merkle.Entry) []byte { return texts[e.Content] }
	}
	return it, nil
}

// describe returns the attributes that a listing or a control.TreeEntry has as text. content is the hash of a file in
// hex, or the target of a link. The result is nil for a deleted path, and for a kind that is not known.
func describe(kind, octalMode string, size int64, content string) *merkle.Attributes {
	mode, _ := strconv.ParseUint(octalMode, 8, 32) // 0: not known
	switch kind {
	case merkle.File.String():
		a := &merkle.Attributes{Kind: merkle.File, Mode: uint32(mode), Size: size}
		hash, _ := hex.DecodeString(content) // without one, the hash is zero
		copy(a.Content[:], hash)
		return a
	case merkle.Dir.String():
		return &merkle.Attributes{Kind: merkle.Dir, Mode: uint32(mode)}
	case merkle.Symlink.String():
		return &merkle.Attributes{Kind: merkle.Symlink, Target: content}
	}
	return nil
}

// unknownNode stands for a node that does not exist yet.
var unknownNode = merkle.NodeID{0: 0xff, 15: 0xff}

package merkle

import "bytes"

// A packed is an optional entry in a quarter of the memory, since a folder may have millions. It holds the fields that
// differ between plain files.
//
// If the entry is in a page, size is its offset there, and mtime its stamp. If its vector has that stamp, content
// holds the author, and then 1 if the vector has nothing else, or 2. So a search for expired tombstones decodes few.
type packed struct {
	shared  *sharedFields // nil: there is no entry
	content Hash
	size    int64
	mtime   int64
}

// sharedFields holds the other fields of an entry, shared by the plain files and directories of one operation. An entry
// with anything else (a target, extended attributes, an owner, a basis, fields of a newer resonate) is stored whole,
// or in a page.
//
// A file that was changed or deleted by itself shares them with no other. So they take only 80 bytes.
type sharedFields struct {
	vector Vector       // by[:] if it has nothing else
	by     [1]Component // the author and the stamp
	token  Token
	rare   *rareFields // never nil
	mode   uint32
	kind   Kind
	locked LockMark

	uncertain bool // of rare.created; it would make that a size larger
	guessed   bool // of mode
}

// rareFields holds the fields that most entries lack.
type rareFields struct {
	content, replaced, created Component

	uncertainty *Uncertainty
	whole       *Entry // this and page are nil for a plain entry
	page        *page
}

// noRareFields is never modified.
var noRareFields rareFields

// newShared returns the shared fields of a plain entry.
func newShared(e *Entry) *sharedFields {
	v := &e.Version
	r := &sharedFields{
		vector: v.Vector, by: [1]Component{{v.Author, v.Stamp}}, token: v.Token, rare: &noRareFields, mode: e.Mode, kind: e.Kind, locked: v.Locked,
		uncertain: v.Created.Uncertain, guessed: e.ModeGuessed,
	}
	if v.Vector.Equal(r.by[:]) {
		r.vector = r.by[:]
	}
	if rare := (rareFields{content: v.Content, replaced: v.Replaced, created: v.Created.Component, uncertainty: v.Uncertainty}); rare != noRareFields {
		r.rare = new(rare)
	}
	return r
}

// version returns the version of an entry that is not in a page.
func (r *sharedFields) version() Version {
	if r.rare.whole != nil {
		return r.rare.whole.Version
	}
	return Version{
		Vector: r.vector, Author: r.by[0].Node, Stamp: r.by[0].Stamp, Token: r.token,
		Content: r.rare.content, Uncertainty: r.rare.uncertainty, Replaced: r.rare.replaced, Locked: r.locked, Created: Creation{r.rare.created, r.uncertain},
	}
}

// none reports whether there is no entry.
func (p *packed) none() bool { return p.shared == nil }

// kind returns the kind of the entry, 0 if there is none.
func (p *packed) kind() Kind {
	if p.none() {
		return 0
	}
	return p.shared.kind
}

// live reports whether there is an entry that is not a tombstone.
func (p *packed) live() bool { return !p.none() && p.shared.kind != Tombstone }

// paged reports whether there is an entry that is in a page.
func (p *packed) paged() bool { return !p.none() && p.shared.rare.page != nil }

func (p *packed) encoding() Encoding { return Encoding{p.shared.rare.page, uint32(p.size)} }

// stamp returns the stamp of the entry; there must be one.
func (p *packed) stamp() Stamp {
	if p.paged() {
		return Stamp(p.mtime)
	}
	return p.shared.version().Stamp
}

// coveredBy reports whether seen covers the vector of the entry; there must be one.
func (p *packed) coveredBy(seen Vector) bool {
	if !p.paged() {
		return seen.Covers(p.shared.version().Vector)
	}
	components := p.content[NodeIDSize]
	if hasStamp := seen.Of(NodeID(p.content[:NodeIDSize])) >= p.stamp(); components == 1 || components > 1 && !hasStamp {
		return hasStamp
	}
	return seen.Covers(p.encoding().Entry().Version.Vector)
}

// value returns the entry; there must be one.
func (p *packed) value() Entry {
	r := p.shared
	if r.rare.whole != nil {
		return *r.rare.whole
	}
	if p.paged() {
		return *p.encoding().Entry()
	}
	return Entry{
		Kind: r.kind, Mode: r.mode, Size: p.size, MTime: p.mtime, Content: p.content, ModeGuessed: r.guessed,
		Version: r.version(),
	}
}

// entry returns the entry for a caller to keep, nil if there is none.
func (p *packed) entry() *Entry {
	if p.none() {
		return nil
	}
	if p.shared.rare.whole != nil {
		return p.shared.rare.whole
	}
	if p.paged() {
		return p.encoding().Entry()
	}
	return new(p.value())
}

// hash returns the hash of the entry, zero if there is none.
func (p *packed) hash() Hash {
	if p.none() {
		return Hash{}
	}
	if p.paged() {
		var scratch [512]byte
		return entryDomain.sum(p.encoding().Append(scratch[:0]))
	}
	e := p.value()
	return e.Hash()
}

// contentHash returns the content hash of a live entry, and otherwise zero.
func (p *packed) contentHash() Hash {
	if !p.live() {
		return Hash{}
	}
	e := p.value()
	return e.ContentHash()
}

// A packer interns recently seen sharedFields, so that equal ones are stored once. Most operations touch many entries,
// and those arrive consecutively.
type packer struct {
	last *sharedFields
	seen map[sharedKey]*sharedFields

	pages  *pageWriter   // nil until it is needed
	ofPage *sharedFields // of the entries in its current page

	lastPaged          packed
	lastEncoded, tried []byte // of lastPaged; a buffer
}

// A sharedKey distinguishes most sharedFields.
type sharedKey struct {
	by   Component
	mode uint32
	kind Kind
}

// maxShared is how many sharedFields a packer remembers.
const maxShared = 1024

// pack returns e in compact form. It keeps no reference to e itself.
func (k *packer) pack(e *Entry) packed {
	if e.Kind == Tombstone && (e.raw != nil || e.Version.Uncertainty != nil) {
		if p, ok := k.inPage(e); ok {
			return p
		}
	}
	if e.Target != "" || len(e.Xattrs) > 0 || e.Owner != "" || !e.Link.IsZero() || e.raw != nil || !e.Version.fitsPlain() {
		return packed{shared: &sharedFields{kind: e.Kind, rare: &rareFields{whole: new(*e)}}, size: e.Size}
	}
	if !k.last.fits(e) {
		k.last = k.intern(e)
	}
	return packed{shared: k.last, content: e.Content, size: e.Size, mtime: e.MTime}
}

// inPage is pack for a tombstone, if that fits a page.
func (k *packer) inPage(e *Entry) (_ packed, ok bool) {
	var scratch [512]byte
	encoded := e.Append(scratch[:0])
	if bytes.Equal(encoded, k.lastEncoded) { // the tombstones of one operation
		return k.lastPaged, true
	}
	if len(encoded) > maxPaged {
		return packed{}, false
	}
	k.tried = append(k.tried[:0], encoded...)
	if new(Entry).decodeFields(k.tried, decodeVersion) != nil {
		return packed{}, false
	}
	if k.pages == nil {
		k.pages = new(pageWriter)
	}
	c, v := k.pages.add(k.tried), &e.Version
	if k.ofPage == nil || k.ofPage.rare.page != c.page {
		k.ofPage = &sharedFields{kind: Tombstone, rare: &rareFields{page: c.page}}
	}
	p := packed{shared: k.ofPage, size: int64(c.at), mtime: int64(v.Stamp)}
	if v.Vector.Of(v.Author) == v.Stamp {
		copy(p.content[:], v.Author[:])
		p.content[NodeIDSize] = byte(min(len(v.Vector), 2))
	}
	k.lastPaged, k.lastEncoded, k.tried = p, k.tried, k.lastEncoded
	return p, true
}

// intern returns the shared fields of a plain entry.
func (k *packer) intern(e *Entry) *sharedFields {
	key := sharedKey{Component{e.Version.Author, e.Version.Stamp}, e.Mode, e.Kind}
	if old := k.seen[key]; old.fits(e) {
		return old
	}
	switch {
	case k.seen == nil:
		k.seen = make(map[sharedKey]*sharedFields)
	case len(k.seen) >= maxShared:
		clear(k.seen)
	}
	r := newShared(e)
	k.seen[key] = r
	return r
}

// fits reports whether r, which may be nil, holds the shared fields of the plain entry e.
func (r *sharedFields) fits(e *Entry) bool {
	if r == nil || r.kind != e.Kind || r.mode != e.Mode || r.guessed != e.ModeGuessed {
		return false
	}
	v, w := r.version(), &e.Version
	return v.Stamp == w.Stamp && v.Author == w.Author && v.Token == w.Token && v.Content == w.Content &&
		v.Replaced == w.Replaced && v.Locked == w.Locked && v.Created == w.Created &&
		v.Vector.Equal(w.Vector) && v.Uncertainty.equal(w.Uncertainty)
}

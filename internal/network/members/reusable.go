package members

import (
	"cmp"
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"resonate/pkg/encoding/wire"
)

// A reusable code has the same text as any other. Its secret seeds an Ed25519 key, of which the members store only the
// public half. A member shows a joiner that it knows that half, with a voucher. The joiner then signs both nodes' keys.
// So neither a false server nor a member gets anything that admits another machine.
//
// The code and its cancellation are each stated as the end of a guest that does not exist, because every release relays
// those statements to members, and none to guests.

const (
	codeDomain = "resonate 2026 reusable code\x00"
	maxOpen    = 16 // open codes of one maker
)

// Terms are what a reusable code grants.
type Terms struct {
	Until     time.Time
	ReadOnly  bool          // it admits guests
	Ephemeral time.Duration // as in Member
}

// A Reusable is an open code for any number of machines.
type Reusable struct {
	Terms
	Maker ID
	key   Key
}

// codeFields are the fields of a statement that hold a reusable code, except for its Ephemeral.
type codeFields struct {
	key      Key
	until    uint64 // in microseconds since 1970
	readOnly uint64
}

// termsFields defines the fields that come from a reusable code or from Inherit.
func (a *statementBody) termsFields(c *wire.Codec) {
	wire.Uint(c, aboutEphemeral, &a.ephemeral)
	wire.Array(c, aboutCode, a.code.key[:])
	wire.Uint(c, aboutUntil, &a.code.until)
	wire.Uint(c, aboutReadOnly, &a.code.readOnly)
	wire.Uint(c, aboutInherited, &a.inherited)
}

// readTerms sets those fields. Like a claim, malformed ones count as none, and leave the statement valid.
func (a *statementBody) readTerms(inside []byte) {
	if format.Decode(inside, a.termsFields) != nil || a.code.until > maxNumber || a.ephemeral > maxEphemeral {
		a.code, a.ephemeral, a.inherited = codeFields{}, 0, 0
	}
}

func (c Code) private() ed25519.PrivateKey {
	seed := sha256.Sum256(slices.Concat([]byte(codeDomain), c.fingerprint[:], c.Secret[:]))
	return ed25519.NewKeyFromSeed(seed[:])
}

func (c Code) public() Key { return Key(c.private().Public().(ed25519.PublicKey)) }

// codeName returns the ID under which a code, or its cancellation, is stated.
func codeName(code Key, what string) ID {
	sum := sha256.Sum256(slices.Concat([]byte(codeDomain+what), code[:]))
	return ID(sum[:idSize])
}

// codeID returns the short name by which a user cancels one code.
func codeID(code Key) string { return codeName(code, "id").String()[:8] }

// ID names the code in public.
func (r Reusable) ID() string { return codeID(r.key) }

// ReusableID returns Reusable.ID for a reusable code.
func (c Code) ReusableID() string { return codeID(c.public()) }

func voucher(code, host Key) string { return codeName(code, "voucher"+string(host[:])).String() }

func pairing(host, joiner Key) []byte { return slices.Concat([]byte(codeDomain), host[:], joiner[:]) }

// Answer returns what a joiner presents to the node host, which has sent these vouchers. It returns nil unless that
// node has made the code, or knows it as a member.
func (c Code) Answer(host, joiner Key, vouchers string) []byte {
	switch {
	case c.Of(host):
		return c.Secret[:]
	case strings.Contains(vouchers, voucher(c.public(), host)):
		return ed25519.Sign(c.private(), pairing(host, joiner))
	}
	return nil
}

// IsBy reports whether the code was made by the node whose ID starts with fingerprint.
func (r Reusable) IsBy(fingerprint [fingerprintSize]byte) bool {
	return [fingerprintSize]byte(r.Maker[:]) == fingerprint
}

// NewReusable creates a reusable code.
func (s *Set) NewReusable(t Terms, now time.Time) (Code, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	code := NewCode(s.Key())
	if len(s.Vouchers(code.fingerprint, now)) >= maxOpen {
		return Code{}, fmt.Errorf("this node has %d open reusable codes: end them with resonate invite -cancel", maxOpen)
	}
	a := statementBody{whom: codeName(code.public(), "open"), ephemeral: millis(t.Ephemeral)}
	a.code = codeFields{key: code.public(), until: uint64(max(1, t.Until.UnixMicro()))}
	if t.ReadOnly {
		a.code.readOnly = 1
	}
	_, err := s.addStatement(kindEndGuest, a, now)
	return code, err
}

// deriveCodes returns the codes that are not cancelled and whose makers are members, given all ends of guests.
func (v *view) deriveCodes(ends []*Statement) (codes []Reusable) {
	for _, s := range ends {
		if s.kind != kindEndGuest || s.code.key == (Key{}) || !v.isMember(s.by) {
			continue
		}
		cancel := codeName(s.code.key, "cancel") // listing it as gone drops the statement, and must not undo it
		if v.gone[cancel] == nil && !slices.ContainsFunc(ends, func(end *Statement) bool { return end.whom == cancel }) {
			codes = append(codes, Reusable{Terms{time.UnixMicro(int64(s.code.until)), s.code.readOnly != 0, s.absence()}, s.by, s.code.key})
		}
	}
	slices.SortStableFunc(codes, func(a, b Reusable) int { return a.Until.Compare(b.Until) })
	return codes
}

// Reusables returns the open reusable codes, in the order of their expiry. Only a member has any.
func (s *Set) Reusables(now time.Time) []Reusable {
	v := s.current.Load()
	if self := v.self.ID(); !v.isMember(self) || v.isGuest(self) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(v.codes), func(r Reusable) bool { return !now.Before(r.Until) })
}

// Vouchers returns this node's vouchers for the open codes of the maker with a fingerprint.
func (s *Set) Vouchers(maker [fingerprintSize]byte, now time.Time) (list []string) {
	for _, r := range s.Reusables(now) {
		if r.IsBy(maker) && len(list) < maxOpen {
			list = append(list, voucher(r.key, s.Key()))
		}
	}
	return list
}

// Accepts returns the open code for which a joiner has presented the result of Code.Answer.
func (s *Set) Accepts(joiner Key, answer []byte, now time.Time) (_ Reusable, ok bool) {
	for _, r := range s.Reusables(now) {
		if len(answer) == secretSize && (Code{[fingerprintSize]byte(r.Maker[:]), Secret(answer)}).public() == r.key ||
			ed25519.Verify(r.key[:], pairing(s.Key(), joiner), answer) {
			return r, true
		}
	}
	return Reusable{}, false
}

// HasCode reports whether a code is a reusable one of this cluster, whether or not it is still open.
func (s *Set) HasCode(c Code) bool {
	key := c.public()
	return slices.ContainsFunc(s.current.Load().kept.sorted(), func(st *Statement) bool { return st.code.key == key })
}

// CancelReusables ends the open reusable code with an ID, or with "" all of them, whoever has made them. It reports
// whether there was one.
func (s *Set) CancelReusables(id string, now time.Time) (changed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.Reusables(now) {
		if id != "" && id != r.ID() {
			continue
		}
		_, failed := s.addStatement(kindEndGuest, statementBody{whom: codeName(r.key, "cancel")}, now)
		changed, err = true, cmp.Or(err, failed)
	}
	return changed, err
}

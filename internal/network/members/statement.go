package members

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"resonate/pkg/encoding/wire"
)

// A kind is the type of a statement. The numbers are part of the format. Other kinds are stored and relayed,
// but have no meaning yet.
type kind uint64

const (
	kindAdmit   kind = 1 // a key becomes a member
	kindForget  kind = 2 // a node is removed
	kindProfile kind = 3 // the signer's name and addresses
	kindRename  kind = 4 // a cluster-wide name for a member

	kindGuest    kind = 6 // a key may read the folder
	kindEndGuest kind = 7 // a guest is removed
	kindRemoval  kind = 8 // a node or guest was removed with its machine
	kindOnlyHere kind = 9 // it was removed from this folder alone

	kindGone kind = 10 // ephemeral nodes are forgotten, and the statements about them can be dropped
)

// format is the wire format of statements, sets and the file. The field numbers in the fields methods are part of it.
var format = wire.Format{Err: ErrFormat, Once: true}

// Field numbers that are also needed outside the fields methods.
const (
	setStatement = 1

	signedBody, signedSignature = 1, 2

	aboutWhom, aboutName, aboutAddress, aboutBrought, aboutWitness = 1, 2, 3, 4, 5
	aboutClaim, aboutMachineName                                   = 6, 7
	aboutArrival, aboutStamps                                      = 8, 9
	aboutEphemeral, aboutCode, aboutUntil, aboutReadOnly           = 10, 11, 12, 13
	aboutInherited                                                 = 14
)

// The values of the field aboutWitness. Any other means an ordinary node.
const roleWitness, roleCarried, roleStore, roleDisposable = 1, 2, 3, 4

// aboutFields has a bit mask of the fields that each kind may have.
var aboutFields = map[kind]uint64{
	kindAdmit:   1<<aboutWhom | 1<<aboutName,
	kindForget:  1<<aboutWhom | 1<<aboutBrought,
	kindProfile: 1<<aboutName | 1<<aboutAddress | 1<<aboutWitness,
	kindRename:  1<<aboutWhom | 1<<aboutName,

	kindGuest:    1<<aboutWhom | 1<<aboutName,
	kindEndGuest: 1 << aboutWhom,
	kindRemoval:  1 << aboutWhom,
	kindOnlyHere: 1 << aboutWhom,
	kindGone:     1 << aboutBrought,
}

const (
	statementDomain = "resonate 2026 member statement\x00"
	setDomain       = "resonate 2026 member set\x00"

	maxNumber = 1 << 57 // limit of a seq or time: microseconds until the year 6537, valid in any date format
)

// A hash is the SHA-256 of a statement's domain and body. It is what is signed, and it identifies the statement.
type hash [sha256.Size]byte

func (h hash) less(other hash) bool { return bytes.Compare(h[:], other[:]) < 0 }

// A Statement is one node's signed assertion about members. It is well formed and immutable. Its signature is checked
// by Set.Merge.
type Statement struct {
	body      []byte // canonical bytes, relayed as received
	signature [ed25519.SignatureSize]byte
	hash      hash

	kind   kind
	signer Key
	by     ID     // the signer's
	seq    uint64 // the signer's sequence number
	time   uint64 // microseconds since 1970, by the signer's clock
	statementBody
}

// A statementBody is the content of a statement of a known kind.
type statementBody struct {
	key       Key // the admitted key
	whom      ID  // the ID of key, or the node that is forgotten or renamed
	name      string
	addresses []string
	witness   bool // the signer has no folder
	carried   bool // its folder is on a removable disk
	store     bool // it is an encrypted store
	brought   []ID // the nodes that the forgotten node had admitted, as far as the signer knew; or those that are gone
	claim     claimFields
	arrival   JoinPoint

	disposable bool   // the signer may be thrown away
	ephemeral  uint64 // Member.Ephemeral of whom it admits, in milliseconds
	code       codeFields
	inherited  uint64 // when the signer took over the index of another node, in microseconds since 1970
}

// size is the length in bytes of what append appends.
func (s *Statement) size() int { return wire.Size(setStatement, s.signedSize()) }

func (s *Statement) signedSize() int {
	return wire.Size(signedBody, len(s.body)) + wire.Size(signedSignature, len(s.signature))
}

// append appends s as one field of a set.
func (s *Statement) append(b []byte) []byte {
	return wire.AppendEnvelope(b, setStatement, (&signed{s.body, s.signature[:]}).fields)
}

// A signed is the wire form of a statement.
type signed struct{ body, signature []byte }

func (s *signed) fields(c *wire.Codec) {
	wire.Bytes(c, signedBody, &s.body)
	wire.Alias(c, signedSignature, &s.signature)
}

// bodyFields defines the fields of the body. The content of the last one depends on the kind.
func (s *Statement) bodyFields(c *wire.Codec, inside *[]byte) {
	wire.Uint(c, 1, &s.kind)
	wire.FullArray(c, 2, s.signer[:])
	wire.Uint(c, 3, &s.seq)
	wire.Uint(c, 4, &s.time)
	wire.Alias(c, 5, inside)
}

// fields defines the content fields of a statement of kind k.
func (a *statementBody) fields(c *wire.Codec, k kind) {
	if k == kindAdmit || k == kindGuest {
		wire.FullArray(c, aboutWhom, a.key[:])
	} else if aboutFields[k]&(1<<aboutWhom) != 0 || !c.Writing() {
		wire.FullArray(c, aboutWhom, a.whom[:])
	}
	wire.String(c, aboutName, &a.name)
	wire.Strings(c, aboutAddress, &a.addresses, maxAddresses)
	idsField(c, aboutBrought, &a.brought)
	var role uint64
	if a.witness {
		role = roleWitness
	} else if a.carried {
		role = roleCarried
	} else if a.store {
		role = roleStore
	} else if a.disposable {
		role = roleDisposable
	}
	if u, read := c.Varint(aboutWitness, role); read {
		a.witness, a.carried, a.store, a.disposable = u == roleWitness, u == roleCarried, u == roleStore, u == roleDisposable
	}
	if c.Writing() { // see claimFields for why they are read apart
		a.claim.fields(c)
		a.arrival.fields(c)
		a.termsFields(c)
	}
}

// verify checks the signature of s.
func (s *Statement) verify() error {
	if !ed25519.Verify(s.signer[:], s.hash[:], s.signature[:]) {
		return fmt.Errorf("statement %d of node %s: wrong signature: %w", s.seq, s.by, ErrFormat)
	}
	return nil
}

// newStatement creates a statement and signs it with private. It validates a like a received statement.
func newStatement(private ed25519.PrivateKey, k kind, seq, time uint64, a statementBody) (*Statement, error) {
	s := Statement{kind: k, signer: Key(private.Public().(ed25519.PublicKey)), seq: seq, time: time}
	inside := appendAbout(nil, k, a)
	body := wire.Append(nil, func(c *wire.Codec) { s.bodyFields(c, &inside) })
	h := hashOf(body)
	return parseStatement(body, ed25519.Sign(private, h[:]))
}

func appendAbout(b []byte, k kind, a statementBody) []byte {
	return wire.Append(b, func(c *wire.Codec) { a.fields(c, k) })
}

func hashOf(body []byte) hash { return sha256.Sum256(append([]byte(statementDomain), body...)) }

// Decode reads the statements of an encoded set of at most maxMessage bytes. It does not retain b. It checks their
// form, but not their signatures.
func Decode(b []byte) ([]*Statement, error) {
	if len(b) > maxMessage {
		return nil, fmt.Errorf("set of members of %d bytes, want at most %d: %w", len(b), maxMessage, ErrFormat)
	}
	var out []*Statement
	err := format.Decode(b, func(c *wire.Codec) {
		if b, read := c.ReadItem(setStatement); read && len(out) == maxStatements {
			c.Fail(fmt.Errorf("set of more than %d statements: %w", maxStatements, ErrFormat))
		} else if read {
			s, err := decodeStatement(b)
			if err != nil {
				c.Fail(fmt.Errorf("statement %d of a set: %w", len(out), err))
			}
			out = append(out, s)
		}
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

// Read is Decode for all that r has. A set that is sent is never empty.
func Read(r io.Reader) ([]*Statement, error) {
	b, err := io.ReadAll(io.LimitReader(r, maxMessage+1))
	if len(b) == 0 || err != nil {
		return nil, fmt.Errorf("read a set of members: %w", cmp.Or(err, io.ErrUnexpectedEOF))
	}
	return Decode(b)
}

func decodeStatement(b []byte) (*Statement, error) {
	if len(b) > maxStatement {
		return nil, fmt.Errorf("%d bytes, want at most %d: %w", len(b), maxStatement, ErrFormat)
	}
	var s signed
	if err := format.Decode(b, s.fields); err != nil {
		return nil, err
	}
	return parseStatement(s.body, s.signature)
}

func parseStatement(body, signature []byte) (*Statement, error) {
	s := &Statement{body: body, hash: hashOf(body)}
	if len(signature) != len(s.signature) {
		return nil, fmt.Errorf("signature of %d bytes: %w", len(signature), ErrFormat)
	}
	s.signature = [ed25519.SignatureSize]byte(signature)
	var inside []byte
	err := format.Decode(body, func(c *wire.Codec) { s.bodyFields(c, &inside) })
	switch {
	case err != nil:
		return nil, err
	case s.kind == 0 || s.signer == Key{} || s.seq == 0 || s.time == 0:
		return nil, fmt.Errorf("kind, signer, number or time is missing: %w", ErrFormat)
	case s.seq > maxNumber || s.time > maxNumber:
		return nil, fmt.Errorf("number or time too high: %w", ErrFormat)
	case s.signedSize() > maxStatement:
		return nil, fmt.Errorf("statement of %d bytes, want at most %d: %w", s.signedSize(), maxStatement, ErrFormat)
	}
	s.by = s.signer.ID()
	if known, ok := aboutFields[s.kind]; ok {
		s.statementBody, err = parseAbout(s.kind, known, inside)
	}
	return s, err
}

func parseAbout(k kind, may uint64, b []byte) (a statementBody, err error) {
	var seen uint64
	err = format.Decode(b, func(c *wire.Codec) {
		a.fields(c, k)
		seen = c.Seen()
	})
	if err == nil && (seen&^may != 0 || may&(1<<aboutWhom)&^seen != 0) {
		err = fmt.Errorf("statement of kind %d has unexpected or missing fields: %w", k, ErrFormat)
	}
	err = cmp.Or(err, checkName(a.name))
	for _, address := range a.addresses {
		err = cmp.Or(err, checkAddress(address))
	}
	if k == kindAdmit || k == kindGuest {
		a.whom, a.arrival = a.key.ID(), readArrival(b)
	}
	if k == kindProfile || k == kindGuest {
		a.claim = readClaimFields(b)
	}
	if k == kindAdmit || k == kindGuest || k == kindEndGuest || k == kindProfile {
		a.readTerms(b)
	}
	return a, err
}

// idsField defines a field of concatenated node IDs.
func idsField(c *wire.Codec, n wire.Number, ids *[]ID) {
	if len(*ids) > 0 {
		c.Write(n, func(b []byte) []byte {
			for _, id := range *ids {
				b = append(b, id[:]...)
			}
			return b
		})
	}
	b, _ := c.Read(n)
	if len(b)%idSize != 0 || len(b)/idSize > maxAdmits {
		c.Fail(fmt.Errorf("node IDs of %d bytes: %w", len(b), ErrFormat))
		return
	}
	for ; len(b) > 0; b = b[idSize:] {
		*ids = append(*ids, ID(b))
	}
}

// A nameError is an ErrFormat without that error's text, because a user may have typed the name.
type nameError string

func (e nameError) Error() string { return string(e) }
func (nameError) Unwrap() error   { return ErrFormat }

// checkName validates a name.
func checkName(name string) error {
	switch {
	case len(name) > MaxName:
		return nameError(fmt.Sprintf("the name has %d bytes, and may have at most %d", len(name), MaxName))
	case !utf8.ValidString(name) || strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }):
		return nameError(fmt.Sprintf("the name %q has unprintable characters", name))
	}
	return nil
}

// FitName turns any text into a valid name. It replaces unprintable characters with spaces, and truncates the result.
func FitName(text string) string {
	name := strings.TrimSpace(strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(text, " ")))
	for len(name) > MaxName {
		_, size := utf8.DecodeLastRuneInString(name)
		name = name[:len(name)-size]
	}
	return strings.TrimSpace(name)
}

var errAddress = errors.New("want HOST:PORT, in printable ASCII")

// checkAddress validates the form of an address. It does not check that the host exists.
func checkAddress(address string) error {
	if len(address) > maxAddress {
		return fmt.Errorf("address of %d bytes, want at most %d: %w", len(address), maxAddress, ErrFormat)
	}
	colon := strings.LastIndexByte(address, ':')
	if colon <= 0 || strings.ContainsFunc(address, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return fmt.Errorf("address %q: %w: %w", address, errAddress, ErrFormat)
	}
	if port, err := strconv.ParseUint(address[colon+1:], 10, 16); err != nil || port == 0 {
		return fmt.Errorf("address %q: port must be 1 to 65535: %w", address, ErrFormat)
	}
	return nil
}

package locking

import (
	"slices"
	"time"

	"resonate/pkg/encoding/wire"
)

// This file has the encodings that commands, results, messages and snapshots share: durations, scopes, tokens and
// sessions. docs/formats/locks.md describes the format.

// format is the wire format of commands, results, messages and snapshots. The field numbers in the fields methods are
// part of it. Decoded strings share one copy of the message, because a batch has thousands of paths.
var format = wire.Format{Err: ErrFormat, SharedText: true, LowNumbers: true}

// decode reads a message of at most limit bytes.
func decode(b []byte, limit int, fields func(*wire.Codec)) error {
	if len(b) > limit {
		return malformed("%d bytes", len(b))
	}
	return format.Decode(b, fields)
}

// openEnvelope returns the one field of a command or message of at most limit bytes.
func openEnvelope(b []byte, limit int) (wire.Field, error) {
	if len(b) > limit {
		return wire.Field{}, malformed("%d bytes", len(b))
	}
	return format.Envelope(b)
}

// decodeContent reads the message in the field of an envelope.
func decodeContent(f wire.Field, fields func(*wire.Codec)) error {
	if !f.HasBytes() {
		return malformed("envelope of wire type %d", f.Type)
	}
	return format.Decode(f.Bytes, fields)
}

const maxMillis = uint64(1 << 62 / time.Millisecond)

// durationField defines a duration field, stored in milliseconds.
func durationField(c *wire.Codec, n wire.Number, d *time.Duration) {
	if ms, read := c.Varint(n, uint64(max(*d, 0)/time.Millisecond)); ms > maxMillis {
		c.Fail(malformed("field %d: %d ms", n, ms))
	} else if read {
		*d = time.Duration(ms) * time.Millisecond
	}
}

// scopeField defines a scope field. The field number encodes the kind: first for a path, first+1 for a tree, first+2
// for a name. The field is written even if the path is empty.
func scopeField(c *wire.Codec, first wire.Number, s *Scope) {
	if c.Writing() {
		c.Write(first+wire.Number(s.Kind)-1, func(b []byte) []byte { return append(b, s.Path...) })
	} else if atScope(c, first) {
		s.Kind = ScopeKind(c.Next() - first + 1)
		wire.String(c, c.Next(), &s.Path)
	}
}

func atScope(c *wire.Codec, first wire.Number) bool { return first <= c.Next() && c.Next() < first+3 }

// scopesField defines a list of at most limit scopes, each as in scopeField.
func scopesField(c *wire.Codec, first wire.Number, scopes *[]Scope, limit int) {
	for i := 0; c.Writing() && i < len(*scopes); i++ {
		scopeField(c, first, &(*scopes)[i])
	}
	for atScope(c, first) {
		n := len(*scopes)
		if n == limit {
			c.Fail(malformed("more than %d scopes", limit))
			return
		}
		if n == cap(*scopes) {
			*scopes = slices.Grow(*scopes, n+1) // batches have thousands; append would copy each four times
		}
		*scopes = append(*scopes, Scope{})
		scopeField(c, first, &(*scopes)[n])
	}
}

// desiredField defines the optional field for a delegation's desired tree. The decoder skips other kinds of scopes.
func desiredField(c *wire.Codec, first wire.Number, s *Scope) {
	if c.Writing() && *s != (Scope{}) || c.Next() == first+wire.Number(Tree)-1 {
		scopeField(c, first, s)
	}
}

func (t *Token) fields(c *wire.Codec) {
	wire.Uint(c, 1, &t.Generation)
	wire.Uint(c, 2, &t.Index)
}

func (s *Session) fields(c *wire.Codec) {
	wire.Array(c, 1, s.Node[:])
	wire.Uint(c, 2, &s.Epoch)
}

func (l *LastVersion) fields(c *wire.Codec) {
	scopeField(c, 1, &l.Scope)
	wire.String(c, 4, &l.Version)
	wire.Message(c, 5, l.Token.fields)
}

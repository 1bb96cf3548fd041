package audit

import (
	"errors"
	"fmt"
	"time"

	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

// errFormat is wrapped by every error about a malformed record.
var errFormat = errors.New("malformed audit record")

// Bounds of a record.
const (
	maxRecord = 256 << 10 // bytes of the message
	maxPath   = 64 << 10  // bytes of a path or name
	maxCause  = 1 << 10   // bytes
)

// Field numbers, which are part of the format. Fields with a zero value are omitted.
const (
	fieldKind        = 1 // varint
	fieldTime        = 2 // varint: microseconds since 1970
	fieldPath        = 3 // bytes
	fieldWhat        = 4 // varint: kind of entry
	fieldAuthor      = 5 // bytes: 16
	fieldStamp       = 6 // varint
	fieldPeer        = 7 // bytes: 16
	fieldContent     = 8 // bytes: 8
	fieldOther       = 9 // bytes
	fieldCount       = 10
	fieldClaim       = 11
	fieldGeneration  = 12
	fieldIndex       = 13
	fieldName        = 14 // bytes
	fieldMode        = 15
	fieldCause       = 16 // bytes
	fieldAnchor      = 17 // bytes: 32
	fieldMTime       = 18 // varint
	fieldMissedNode  = 19 // bytes: 16
	fieldMissedStamp = 20 // varint
	fieldExtends     = 21
	fieldBegun       = 22 // varint
)

// appendRecord appends the message of r.
func appendRecord(b []byte, r *Record) []byte {
	b = wire.AppendUint(b, fieldKind, uint64(r.Kind))
	b = wire.AppendUint(b, fieldTime, uint64(max(0, r.Time.UnixMicro())))
	b = wire.AppendBytes(b, fieldPath, cut(r.Path, maxPath))
	b = wire.AppendUint(b, fieldWhat, uint64(r.What))
	if !r.Author.IsZero() && r.Author != r.Peer {
		b = wire.AppendBytes(b, fieldAuthor, r.Author[:])
	}
	b = wire.AppendUint(b, fieldStamp, uint64(r.Stamp))
	if !r.Peer.IsZero() {
		b = wire.AppendBytes(b, fieldPeer, r.Peer[:])
	}
	if r.Content != (ContentHash{}) {
		b = wire.AppendBytes(b, fieldContent, r.Content[:])
	}
	b = wire.AppendBytes(b, fieldOther, cut(r.Other, maxPath))
	b = wire.AppendUint(b, fieldCount, r.Count)
	b = wire.AppendUint(b, fieldClaim, uint64(r.Claim))
	b = wire.AppendUint(b, fieldGeneration, r.Token.Generation)
	b = wire.AppendUint(b, fieldIndex, r.Token.Index)
	b = wire.AppendBytes(b, fieldName, cut(r.Name, maxPath))
	b = wire.AppendUint(b, fieldMode, uint64(r.Mode))
	b = wire.AppendBytes(b, fieldCause, cut(r.Cause, maxCause))
	if r.Anchor != (Hash{}) {
		b = wire.AppendBytes(b, fieldAnchor, r.Anchor[:])
	}
	b = wire.AppendUint(b, fieldMTime, uint64(r.MTime))
	if !r.Missed.Node.IsZero() {
		b = wire.AppendBytes(b, fieldMissedNode, r.Missed.Node[:])
	}
	b = wire.AppendUint(b, fieldMissedStamp, uint64(r.Missed.Stamp))
	if r.Extends {
		b = wire.AppendUint(b, fieldExtends, 1)
	}
	return wire.AppendUint(b, fieldBegun, uint64(r.Begun))
}

// cut truncates a text, because an oversized record could not be read at all.
func cut(s string, most int) string { return s[:min(len(s), most)] }

// decodeRecord reads what appendRecord wrote. It keeps no reference to b. Unknown fields and kinds are not an error.
func decodeRecord(b []byte) (r Record, err error) {
	r.Time = time.UnixMicro(0) // the value if the field is omitted
	err = merkle.Fields(b, func(f wire.Field) error { return r.set(f) })
	switch {
	case err != nil:
		return Record{}, fmt.Errorf("%w: %w", errFormat, err)
	case r.Kind == 0:
		return Record{}, fmt.Errorf("%w: without kind", errFormat)
	}
	return r, nil
}

func (r *Record) set(f wire.Field) error {
	switch f.Number {
	case fieldKind:
		return setSmall(&r.Kind, f.Uint)
	case fieldTime:
		r.Time = time.UnixMicro(int64(f.Uint))
	case fieldPath:
		return setText(&r.Path, f.Bytes, maxPath)
	case fieldWhat:
		return setSmall(&r.What, f.Uint)
	case fieldAuthor:
		return setFixed(r.Author[:], f.Bytes)
	case fieldStamp:
		r.Stamp = merkle.Stamp(f.Uint)
	case fieldPeer:
		return setFixed(r.Peer[:], f.Bytes)
	case fieldContent:
		return setFixed(r.Content[:], f.Bytes)
	case fieldOther:
		return setText(&r.Other, f.Bytes, maxPath)
	case fieldCount:
		r.Count = f.Uint
	case fieldClaim:
		return setSmall(&r.Claim, f.Uint)
	case fieldGeneration:
		r.Token.Generation = f.Uint
	case fieldIndex:
		r.Token.Index = f.Uint
	case fieldName:
		return setText(&r.Name, f.Bytes, maxPath)
	case fieldMode:
		return setSmall(&r.Mode, f.Uint)
	case fieldCause:
		return setText(&r.Cause, f.Bytes, maxCause)
	case fieldAnchor:
		return setFixed(r.Anchor[:], f.Bytes)
	case fieldMTime:
		r.MTime = int64(f.Uint)
	case fieldMissedNode:
		return setFixed(r.Missed.Node[:], f.Bytes)
	case fieldMissedStamp:
		r.Missed.Stamp = merkle.Stamp(f.Uint)
	case fieldExtends:
		r.Extends = f.Uint != 0
	case fieldBegun:
		r.Begun = int64(f.Uint)
	}
	return nil
}

func setSmall[T ~uint8](into *T, v uint64) error {
	if v > 255 {
		return fmt.Errorf("%d is out of range", v)
	}
	*into = T(v)
	return nil
}

func setText(into *string, b []byte, most int) error {
	if len(b) > most {
		return fmt.Errorf("text of %d bytes, at most %d allowed", len(b), most)
	}
	*into = string(b)
	return nil
}

func setFixed(into, b []byte) error {
	if len(b) != len(into) {
		return fmt.Errorf("%d bytes, want %d", len(b), len(into))
	}
	copy(into, b)
	return nil
}

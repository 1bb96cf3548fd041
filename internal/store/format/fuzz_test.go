package format

import (
	"errors"
	"testing"

	"resonate/internal/store/backend"
	"resonate/pkg/encoding/wire"
)

// hasKind fails unless a decoder has succeeded, or says what is wrong with the object.
func hasKind(t *testing.T, err error) {
	if err != nil && !Damaged(err) && !errors.Is(err, errUnknownFormat) {
		t.Fatalf("an error without a kind: %v", err)
	}
}

func FuzzObject(f *testing.F) {
	k := newKeys(f)
	sealed, _ := k.seal("name", []byte("message"))
	f.Add(sealed)
	f.Fuzz(func(t *testing.T, sealed []byte) {
		message, err := k.open("name", sealed)
		if hasKind(t, err); err == nil && string(message) != "message" {
			t.Fatalf("got the message %q", message)
		}
	})
}

// The following targets start behind the encryption, which the fuzzer cannot pass.

func FuzzUnpack(f *testing.F) {
	var e envelope
	plain, _ := e.pack(nil, "name", wire.Append(nil, sampleSegment().fields))
	f.Add(plain[:512])
	f.Fuzz(func(t *testing.T, plain []byte) {
		message, err := e.unpack("name", plain)
		if hasKind(t, err); len(message) > maxMessage {
			t.Fatalf("unpacked %d bytes", len(message))
		}
	})
}

func FuzzPack(f *testing.F) {
	p := packOf([]byte("a"), []byte("bb"))
	f.Add(p.message)
	f.Fuzz(func(t *testing.T, message []byte) {
		blocks, err := decodePack(message, p.Blocks())
		if hasKind(t, err); err == nil && (string(blocks[0]) != "a" || string(blocks[1]) != "bb") {
			t.Fatalf("got the blocks %q", blocks)
		}
	})
}

func FuzzSegment(f *testing.F) {
	f.Add(wire.Append(nil, sampleSegment().fields))
	f.Fuzz(func(t *testing.T, message []byte) {
		var s Segment
		err := decode(message, s.fields)
		if hasKind(t, err); err != nil {
			return
		}
		var j Joiner
		for _, part := range s.Lists {
			_, err := j.Add(part)
			hasKind(t, err)
		}
		want(t, decode(wire.Append(nil, s.fields), new(Segment).fields), nil)
	})
}

func FuzzHead(f *testing.F) {
	k, h := newKeys(f), sampleHead()
	sealed, _ := k.SealHead(h, private)
	message, _ := k.open(h.Name.String(), sealed)
	f.Add(message)
	f.Fuzz(func(t *testing.T, message []byte) {
		got, err := k.decodeHead(h.Name, message)
		if hasKind(t, err); err == nil && got.Root != h.Root {
			t.Fatalf("got the head %+v", got)
		}
	})
}

func FuzzKeys(f *testing.F) {
	p, k := Phrase{}, newKeys(f)
	e, _ := p.envelope()
	sealed, _ := e.seal(backend.KeyName, wire.Append(nil, k.storedFields))
	f.Add(sealed)
	f.Add(k.Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		_, err := p.openKey(b)
		hasKind(t, err)
		if k, err := DecodeKeys(b); err == nil {
			_, err := DecodeKeys(k.Encode())
			want(t, err, nil)
		}
	})
}

func FuzzText(f *testing.F) {
	f.Add(Phrase{}.Text())
	f.Add(PackName(node, ID{1}).String())
	f.Add(HeadName(node, 1).String() + ".abcdefgh.tmp")
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := ParsePhrase(text); err != nil {
			want(t, err, errTypo)
		}
		ParseLeftover(text)
		if n, ok := ParseName(text); ok && (n.String() != text || !backend.ValidName(text)) {
			t.Fatalf("%q is read as %v", text, n)
		}
	})
}

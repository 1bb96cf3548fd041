package userlocks

import (
	"slices"
	"testing"
	"time"

	"resonate/locking"
)

func sampleDocument() *document {
	d := &document{
		id: locking.RequestID{1, 2}, first: locking.Scope{Kind: locking.Tree, Path: "a b"}, home: "c\n\xff", until: time.Unix(1e9, 0),
	}
	d.claims = []claim{{locking.RequestID{1, 2, 15: 3}, d.scope(d.home), locking.Token{Generation: 4, Index: 5}}}
	return d
}

func TestStoredLockIsReadBack(t *testing.T) {
	want := sampleDocument()
	got := decodeDocument(string(want.encode()))
	if got == nil || got.id != want.id || got.first != want.first || got.name() != want.name() || !got.until.Equal(want.until) ||
		!slices.Equal(got.claims, want.claims) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func FuzzDecodeDocument(f *testing.F) {
	text := string(sampleDocument().encode())
	f.Add(text)
	f.Add(text[:len(text)/2])
	f.Fuzz(func(t *testing.T, text string) {
		if d := decodeDocument(text); d != nil && (len(d.claims) == 0 || decodeDocument(string(d.encode())) == nil) {
			t.Errorf("%q gives %+v, which has no claim or cannot be stored", text, d)
		}
	})
}

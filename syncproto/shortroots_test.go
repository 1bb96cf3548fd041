package syncproto

import (
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

// overTheWire returns a copy of a Root as its receiver decodes it, and its size.
func overTheWire(t *testing.T, m *Root) (*Root, int) {
	t.Helper()
	frame, err := appendFrame(nil, m, MaxFrame)
	if err != nil {
		t.Fatal(err)
	}
	got := new(Root)
	if err := format.Decode(wire.Append(nil, m.fields), got.fields); err != nil {
		t.Fatal(err)
	}
	return got, len(frame)
}

func TestShortRootsArriveWhole(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var sender, receiver rootHistory
	m, short := Root{}, 0
	for range 2000 {
		m.Members, m.Agree = slices.Clone(m.Members), nil
		author, stamp := node(byte(1+random.IntN(20))), merkle.Stamp(1+random.IntN(1e6))
		for i := range m.Members {
			if random.IntN(2) == 0 {
				m.Members[i].Seen = m.Members[i].Seen.With(author, stamp+merkle.Stamp(random.IntN(2)))
			}
		}
		switch random.IntN(12) {
		case 0:
			m.Members = append(m.Members[len(m.Members)/20:], Known{Node: author})
		case 1:
			m.Horizon = nil
		case 2, 3:
			m.Horizon, m.Hub = m.Horizon.With(author, stamp), author
		case 4, 5:
			m.State, m.Content = hash(byte(random.IntN(3))), hash(byte(random.IntN(3)))
		}
		for i := range random.IntN(2) * 8 {
			if random.IntN(3) > 0 {
				m.Agree = append(m.Agree, RootID{[16]byte{byte(i)}, uint64(random.IntN(4))})
			}
		}
		whole := m
		got, _ := overTheWire(t, sender.shorten(&whole))
		if got.Changes != nil {
			short++
		}
		if err := receiver.expand(got); err != nil {
			t.Fatal(err)
		}
		want, _ := overTheWire(t, &m)
		got, _ = overTheWire(t, got)
		slices.SortFunc(got.Agree, func(a, b RootID) int { return int(a.Instance[0]) - int(b.Instance[0]) })
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("got %+v, want %+v", got, want)
		}
	}
	if short < 1000 {
		t.Errorf("only %d roots were short", short)
	}
}

func TestMalformedShortRoots(t *testing.T) {
	stamp := merkle.Component{Node: node(1), Stamp: 1}
	if err := new(rootHistory).expand(&Root{Changes: new(RootChanges)}); !errors.Is(err, merkle.ErrFormat) {
		t.Errorf("without a whole root: got %v", err)
	}
	for name, changes := range map[string]RootChanges{
		"an unknown row":       {Raises: []Raise{{stamp, []byte{4}}}},
		"a node twice":         {Raises: []Raise{{stamp, []byte{1}}, {stamp, []byte{1}}}},
		"an unlisted instance": {Steps: []byte{1, 1}},
		"a truncated step":     {Steps: []byte{0x80}},
	} {
		var h rootHistory
		_ = h.expand(&Root{Members: []Known{{Node: node(1)}}, Agree: []RootID{{}}}) // a whole one never fails
		if err := h.expand(&Root{Changes: &changes}); !errors.Is(err, merkle.ErrFormat) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func FuzzExpandRoot(f *testing.F) {
	f.Add(wire.Append(nil, (&RootChanges{Raises: []Raise{{merkle.Component{Node: node(1), Stamp: 1}, []byte{3}}}, Steps: []byte{2}}).fields))
	f.Fuzz(func(t *testing.T, b []byte) {
		var h rootHistory
		_ = h.expand(&Root{Members: []Known{{Node: node(1)}}, Agree: []RootID{{}}}) // a whole one never fails
		m := &Root{Changes: new(RootChanges)}
		if format.Decode(b, m.Changes.fields) == nil && h.expand(m) == nil {
			overTheWire(t, m)
		}
	})
}

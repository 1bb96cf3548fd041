package storesync

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"resonate/internal/store/format"
	"resonate/internal/store/memory"
	"resonate/internal/store/storehistory"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
	"resonate/merkle"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// segment draws a segment with a record of each kind, or none.
func (d *dice) segment() *format.Segment {
	s, e := new(format.Segment), d.change(new(merkle.Tree), theWriter)
	if d.IntN(2) == 0 {
		s.Entries = append(s.Entries, e)
	}
	if d.IntN(2) == 0 && e.Entry != nil {
		s.Earlier = append(s.Earlier, format.Earlier{Path: e.Path, Entry: e.Entry, Until: time.UnixMicro(int64(d.stamp))})
	}
	if list := slices.Concat(blockOf(d.IntN(200)), blockOf(0)); d.IntN(2) == 0 {
		s.Lists = append(s.Lists, format.ListPart{Content: list.Root(), Total: 2, Blocks: list})
	}
	if n := d.IntN(10); d.IntN(2) == 0 {
		s.Packs = append(s.Packs, format.PackIndex{ID: format.ID{1, byte(n)}, Size: int64(n + 1), Blocks: blockOf(n)[:min(d.IntN(5), 1)]})
	}
	return s
}

func describeView(v *view) []any {
	var records []storehistory.Key
	for _, r := range v.earlier {
		records = append(records, storehistory.KeyOf(r))
	}
	return []any{v.tree.Root(), v.lists, v.packs, v.packBytes, v.packBlocks, v.records, records, v.recorded}
}

func TestUpdatedViewEqualsANewOne(t *testing.T) {
	objects, d := memory.New(), &dice{Rand: rand.New(rand.NewPCG(level.Seed(t), 0))}
	keys, err := format.Create(t.Context(), objects, format.NewPhrase(), [16]byte{1})
	must(t, err)
	cache, err := openLocal(t.TempDir(), theOther)
	must(t, err)
	r := reader{objects, keys, cache}
	var v *view
	var refs []format.SegmentRef
	var segments []*format.Segment
	for head := range 150 {
		next, from, isJoin := new(format.Segment), len(refs), d.IntN(2) == 0
		if len(refs) > 1 && d.IntN(len(refs)) > 1 {
			from = 1 + d.IntN(len(refs)-1)
		}
		for _, s := range append(segments[from:], d.segment()) {
			next.Entries, next.Lists = append(next.Entries, s.Entries...), append(next.Lists, s.Lists...)
			next.Packs, next.Earlier = append(next.Packs, s.Packs...), append(next.Earlier, s.Earlier...)
		}
		switch kind := d.IntN(4); {
		case isJoin:
		case kind == 0:
			next.Entries = nil
		case kind == 1:
			next.Lists = nil
		case kind == 2:
			next.Packs = nil
		default:
			next.Earlier = nil
		}
		name := format.SegmentName(theWriter, format.NewID())
		sealed, ref, err := keys.SealSegment(name, next)
		must(t, err)
		must(t, objects.Put(t.Context(), name.String(), sealed))
		refs, segments = append(slices.Clone(refs[:from]), ref), append(segments[:from], next)

		h := &format.Head{Name: format.HeadName(theWriter, uint64(head)), Segments: refs}
		want := newView(h)
		for _, s := range segments {
			must(t, want.apply(s, new(format.Joiner)))
		}
		h.Root = want.tree.Root().State
		old := v
		v, err = r.view(t.Context(), h, old)
		if must(t, err); !reflect.DeepEqual(describeView(v), describeView(want)) {
			safety.Fatalf(t, "head %d: the view is %v, want %v", head, describeView(v), describeView(want))
		}
		if isJoin && old != nil && v != old {
			t.Fatalf("head %d: all segments were read again after a join", head)
		}
	}
}

func TestUpdatedIndexEqualsANewOne(t *testing.T) {
	r, d := replicaWithDatabase(t), &dice{Rand: rand.New(rand.NewPCG(level.Seed(t), 0))}
	removed := merkle.NodeID{4}
	for run := range 300 {
		s := &Store{o: Options{Replica: r}, self: theOther, heads: newHeads(), local: &local{loose: make(map[format.ID]*pack)}}
		s.withdrawn = make(map[format.ID]bool)
		var model index
		for step := range 40 {
			node, n := []merkle.NodeID{theOther, theWriter, removed}[d.IntN(3)], d.IntN(6)
			p := &pack{format.PackName(node, format.ID{node[0], byte(n)}), 1, slices.Concat(blockOf(n), blockOf(n+int(node[0])))}
			h, record := &format.Head{Name: format.HeadName(node, uint64(step))}, format.PackIndex{ID: p.name.ID, Blocks: p.blocks}
			switch action, v := d.IntN(12), s.views[node]; {
			case action == 0:
				toggle(s.damaged, p.name, true)
			case action == 1:
				toggle(s.failed, p.name, errWrongSize)
			case node == removed && action < 5:
				toggle(s.formers, node, &removedWriter{view: newView(h)})
				if f := s.formers[node]; f != nil {
					f.view.setPack(record)
				}
			case node == removed:
				s.local.Retired = []string{node.String()}[:d.IntN(2)]
			case node == s.self && action == 2:
				toggle(s.withdrawn, p.name.ID, true)
			case node == s.self && action < 7:
				toggle(s.local.loose, p.name.ID, p)
			case v == nil || action == 7:
				toggle(s.views, node, newView(h))
			default:
				if action == 8 {
					record.Blocks = nil
				}
				v.head = h
				v.setPack(record)
			}
			s.reindex()
			model.adopted = s.adopted()
			model.update(s.usablePacks())
			if got, want := describeIndex(&s.index), describeIndex(&model); got != want {
				safety.Fatalf(t, "run %d, step %d: the index is\n%s\nwant\n%s", run, step, got, want)
			}
		}
	}
}

// toggle adds a key to a map, or deletes it.
func toggle[K comparable, V any](m map[K]V, key K, value V) {
	if _, ok := m[key]; ok {
		delete(m, key)
	} else {
		m[key] = value
	}
}

func describeIndex(x *index) string {
	var places []string
	for key, p := range x.places {
		places = append(places, fmt.Sprintf("%x: %x %d %t", key[:2], p.pack.name.ID[:2], p.at, p.suspect))
	}
	slices.Sort(places)
	return fmt.Sprint(places, slices.SortedFunc(maps.Keys(x.packs), compareNames), x.gains, x.losses)
}

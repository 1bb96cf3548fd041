package audit

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"testing"
	"time"

	"resonate/merkle"
)

// indexedLog returns a closed log of several segments, whose record i is about d/(i%10)/i.
func indexedLog(t testing.TB, records int) *Log {
	l := &Log{Dir: t.TempDir(), SegmentSize: 32 << 10}
	for i := range records {
		r := Record{Kind: Applied, Time: time.Unix(1e9+int64(i), 0), Path: fmt.Sprintf("d/%d/%d", i%10, i), What: merkle.File}
		if r.Content = (ContentHash{1, byte(i), byte(i >> 8)}); i%500 == 499 {
			r.Other = "elsewhere"
		} else if i%700 == 699 {
			r.What = merkle.Tombstone
		}
		l.Add(r)
	}
	if err := errors.Join(l.Flush(), l.Close()); err != nil {
		t.Fatal(err)
	}
	return l
}

func found(t *testing.T, l *Log, q Query) (numbers []uint64, e Extent) {
	t.Helper()
	s, err := l.Search()
	if err == nil {
		e, err = s.Extent()
	}
	if err == nil {
		err = s.Read(q, func(it Item) error { numbers = append(numbers, it.Number); return nil })
	}
	if err != nil {
		t.Fatal(err)
	}
	return numbers, e
}

func TestSearchFindsWhatIsNamed(t *testing.T) {
	l := indexedLog(t, 1500)
	for name, row := range map[string]struct {
		q    Query
		want []uint64
	}{
		"paths":                    {Query{Paths: []string{"d/7/7", "d/4/1404", "d/7"}}, []uint64{8, 1405}},
		"an old path":              {Query{Paths: []string{"elsewhere"}}, []uint64{500, 1000, 1500}},
		"nothing is below a file":  {Query{Below: []string{"d/7/7"}}, nil},
		"a content, and deletions": {Query{Contents: []ContentHash{{1, 3}}, Deletions: true}, []uint64{4, 700, 1400}},
		"moves":                    {Query{Moves: true}, []uint64{500, 1000, 1500}},
	} {
		if got, _ := found(t, l, row.q); !slices.Equal(got, row.want) {
			t.Errorf("%s: got %v, want %v", name, got, row.want)
		}
	}
	for dir, want := range map[string]int{"d/3": 150, "d": 1500, "": 1500} {
		got, e := found(t, l, Query{Below: []string{dir}})
		if len(got) != want || e != (Extent{time.Unix(1e9, 0), 1500, true}) {
			t.Errorf("below %q: got %d records, %+v, want %d of a complete log", dir, len(got), e, want)
		}
	}
}

func TestSearchBackwardEndsEarly(t *testing.T) {
	s, err := NewSearch(indexedLog(t, 1500).Dir)
	var got []uint64
	if err == nil {
		err = s.ReadBackward(Query{Below: []string{"d/9"}}, func(it Item) error {
			if got = append(got, it.Number); len(got) == 2 {
				return fs.SkipAll
			}
			return nil
		})
	}
	if err != nil || !slices.Equal(got, []uint64{1500, 1490}) || s.segments[0].known != nil {
		t.Errorf("got %v, %v, want the last two, and the first file unread", got, err)
	}
}

func TestSearchReadsOnlyTheIndexOfOtherFiles(t *testing.T) {
	l := indexedLog(t, 1500)
	first := segmentPath(l.Dir, 1)
	info, err := os.Stat(first)
	if err == nil {
		err = errors.Join(os.WriteFile(first, bytes.Repeat([]byte{0xff}, int(info.Size())), 0o600), os.Chtimes(first, info.ModTime(), info.ModTime()))
	}
	if err != nil {
		t.Fatal(err)
	}
	if got, e := found(t, l, Query{Paths: []string{"d/4/1404"}}); len(got) != 1 || !e.Complete {
		t.Errorf("got %v, %+v, want one record, and no look at the first file", got, e)
	}
}

func TestIndexIsMadeAgain(t *testing.T) {
	for name, row := range map[string]struct {
		change   func(dir string) error
		complete bool
	}{
		"an earlier release wrote none": {func(dir string) error { return os.Remove(indexPath(dir, 1)) }, true},
		"it is damaged":                 {func(dir string) error { return os.Truncate(indexPath(dir, 1), 900) }, true},
		"its file was cut":              {func(dir string) error { return os.Truncate(segmentPath(dir, 1), 9000) }, false},
		"a later file is missing":       {func(dir string) error { return os.Remove(segmentPath(dir, 2)) }, false},
	} {
		l := indexedLog(t, 1500)
		if err := row.change(l.Dir); err != nil {
			t.Fatal(err)
		}
		got, e := found(t, l, Query{Paths: []string{"d/7/7"}})
		saved, _ := os.ReadFile(indexPath(l.Dir, 1))
		if _, err := decodeIndex(saved); len(got) != 1 || e.Complete != row.complete || err != nil {
			t.Errorf("%s: got %v, %+v, and an index with %v; want one record, complete %v", name, got, e, err, row.complete)
		}
	}
}

func FuzzIndex(f *testing.F) {
	saved, err := os.ReadFile(indexPath(indexedLog(f, 500).Dir, 1))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(saved[4:])
	f.Fuzz(func(t *testing.T, b []byte) {
		x := new(index)
		if indexFormat.Decode(b, x.fields) != nil {
			return
		}
		if x, err := decodeIndex(x.encode()); err == nil {
			x.find(selectionOf(Query{Paths: []string{"d/7/7"}, Moves: true}))
			for i, p := range x.parts {
				if p.offset < 0 || x.end(i) <= p.offset || x.end(i) > x.size {
					t.Errorf("part %d is outside its file", i)
				}
			}
		}
	})
}

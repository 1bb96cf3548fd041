package checkpoint

import (
	"bytes"
	"os"
	"slices"
	"testing"

	"resonate/internal/test/walfile"
)

func read(t testing.TB, name string) []byte {
	t.Helper()
	data, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestCheckpointOfSQLite(t *testing.T) {
	c, ok := ParseWAL(read(t, "log"))
	if !ok {
		t.Fatal("the log has no commits")
	}
	for _, step := range []int{100, 512, 1 << 20} {
		got := make([]byte, c.Size)
		copy(got, read(t, "before"))
		for at := 0; at < len(got); at += step {
			c.Apply(got[at:min(at+step, len(got))], int64(at))
		}
		if !bytes.Equal(got, read(t, "after")) {
			t.Errorf("in parts of %d bytes, the result is not that of SQLite", step)
		}
	}
}

func TestOnlyValidCommitsCount(t *testing.T) {
	first := walfile.Append(nil, 1, []byte("a"), 1)
	open := walfile.Append(slices.Clone(first), 1, []byte("b"), 0)
	both := walfile.Append(slices.Clone(open), 2, []byte("c"), 2)
	spoil := func(at int) []byte {
		log := slices.Clone(both)
		log[at]++
		return log
	}
	for _, row := range []struct {
		name string
		log  []byte
		want string // the first byte of each page
	}{
		{"two commits", both, "bc"},
		{"an open transaction", open, "a"},
		{"a short frame", both[:len(both)-1], "a"},
		{"a damaged page", spoil(len(open) - 1), "a"},
		{"another salt", spoil(len(open) + 8), "a"},
		{"a damaged header", spoil(12), ""},
		{"no frame", both[:headerSize], ""},
		{"empty", nil, ""},
	} {
		c, ok := ParseWAL(row.log)
		var got []byte
		for at := int64(0); at < c.Size; at += walfile.PageSize {
			got = append(got, 0)
			c.Apply(got[len(got)-1:], at)
		}
		if string(got) != row.want || ok != (row.want != "") {
			t.Errorf("%s: got %q, %t; want %q", row.name, got, ok, row.want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(read(f, "log"), uint16(0))
	f.Add(walfile.Append(nil, 2, []byte("a"), 2), uint16(300))
	f.Fuzz(func(t *testing.T, log []byte, at uint16) {
		c, ok := ParseWAL(log)
		if !ok {
			return
		}
		part := make([]byte, 700)
		if c.Apply(part, int64(at)); !c.touch(int64(at), 700) && !bytes.Equal(part, make([]byte, 700)) {
			t.Errorf("bytes at %d are written, but not touched", at)
		}
	})
}

package wire

import (
	"bytes"
	"encoding/hex"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
)

var errBad = errors.New("malformed")

var (
	plain   = Format{Err: errBad}
	once    = Format{Err: errBad, Once: true}
	lenient = Format{Err: errBad, Lenient: true}
	shared  = Format{Err: errBad, SharedText: true, LowNumbers: true}
)

type item struct{ Name string }

func (i *item) fields(c *Codec) { String(c, 1, &i.Name) }

func (i *item) check() error {
	if i.Name == "" {
		return errBad
	}
	return nil
}

// A sample has a field of every sort.
type sample struct {
	Small    uint8
	Flag     bool
	Time     int64
	Text     string
	Texts    []string
	Copied   []byte
	Aliased  []byte
	ID, Full [2]byte
	Inner    item
	Always   item
	Optional *item
	List     []item
	Checked  []item
	Each     []*item
}

func (s *sample) fields(c *Codec) {
	Uint(c, 1, &s.Small)
	Bool(c, 2, &s.Flag)
	Fixed(c, 3, &s.Time)
	String(c, 4, &s.Text)
	Strings(c, 5, &s.Texts, 2)
	Bytes(c, 6, &s.Copied)
	Alias(c, 7, &s.Aliased)
	Array(c, 8, s.ID[:])
	FullArray(c, 9, s.Full[:])
	Message(c, 10, s.Inner.fields)
	Always(c, 11, s.Always.fields)
	Optional(c, 12, &s.Optional, (*item).fields)
	List(c, 13, &s.List, 2, (*item).fields)
	CheckedList(c, 14, &s.Checked, (*item).fields, (*item).check)
	Each(c, 16, slices.Values(s.Each), (*item).fields, func(i *item) error {
		s.Each = append(s.Each, i)
		return i.check()
	})
}

func full() *sample {
	return &sample{
		200, true, -2, "t", []string{"a", "b"}, []byte("c"), []byte("d"), [2]byte{0, 1}, [2]byte{2, 0},
		item{"i"}, item{"j"}, &item{}, []item{{}, {"l"}}, []item{{"m"}}, []*item{{"n"}},
	}
}

func unhex(t testing.TB, s string) []byte {
	t.Helper()
	b, err := hex.DecodeString(strings.ReplaceAll(s, " ", ""))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestBytesOfEverySort(t *testing.T) {
	for want, s := range map[string]*sample{
		"4a020000 5a00": {},
		"08c801 1001 19feffffffffffffff 220174 2a0161 2a0162 320163 3a0164 42020001 4a020200 " +
			"52030a0169 5a030a016a 6200 6a00 6a030a016c 72030a016d 8201030a016e": full(),
	} {
		b := Append(nil, s.fields)
		if !bytes.Equal(b, unhex(t, want)) {
			t.Errorf("got %x, want %s", b, want)
		}
		for _, f := range []Format{plain, once, shared} {
			if got := new(sample); f.Decode(b, got.fields) != nil || !reflect.DeepEqual(got, s) {
				t.Errorf("%+v: got %+v, want %+v", f, got, s)
			}
		}
	}
}

// The encoder reserves one byte for a length, and moves the value if the length needs more.
func TestLongMessages(t *testing.T) {
	for _, n := range []int{125, 126, 127, 128, 16380, 16381, 16384, 1 << 21} {
		name := strings.Repeat("abc", n)[:n]
		got := AppendEnvelope([]byte("front"), 3, (&item{name}).fields)
		if want := AppendBytes([]byte("front"), 3, AppendBytes(nil, 1, name)); !bytes.Equal(got, want) {
			t.Errorf("%d bytes: got %.20x, want %.20x", n, got, want)
		}
		if want := len("front") + Size(3, Size(1, n)); len(got) != want {
			t.Errorf("%d bytes: got %d in all, want %d", n, len(got), want)
		}
	}
}

func TestFieldsComeInAnyOrder(t *testing.T) {
	want := full()
	var reversed []byte
	err := plain.Fields(Append(nil, want.fields), func(f Field) error {
		reversed = slices.Concat(f.Raw, AppendUint(nil, 99, 1), reversed)
		return nil
	})
	slices.Reverse(want.Texts)
	slices.Reverse(want.List)
	got := new(sample)
	if err = errors.Join(err, once.Decode(reversed, got.fields)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

func TestWhatFormatsAccept(t *testing.T) {
	for _, row := range []struct {
		name, bytes string
		accepted    string // by which formats: plain, once, lenient, shared
	}{
		{"nothing", "", "pols"},
		{"unknown fields of each type", "7801 7a0100 7d01020304 790102030405060708", "pols"},
		{"a field twice", "0801 0802", "pls"},
		{"a field twice in an inner message", "5204 0a00 0a00", "pls"},
		{"the same number outside and inside", "0801 5202 0a00", "pols"},
		{"bytes for a varint", "0a00", "l"},
		{"a varint for a message", "5001", "l"},
		{"fixed32 for a string", "2501020304", "l"},
		{"a group", "7b 7c", "l"},
		{"the number 2^29", "8080808010 01", "pol"},
		{"the number 2^31", "8080808040 01", ""},
		{"the number 0", "0001", ""},
		{"a truncated tag", "80", ""},
		{"a truncated varint", "0880", ""},
		{"a truncated fixed32", "7d010203", ""},
		{"truncated bytes", "220261", ""},
		{"a length of 2^64-1", "22ffffffffffffffffff01", ""},
		{"an inner field that ends outside", "5202 0a01 0801", ""},
		{"a value out of range", "088002", ""},
		{"a short array", "420101", ""},
		{"too many strings", "2a00 0801 2a00 2a00", ""},
		{"too many messages", "6a00 6a00 6a00", ""},
		{"an item that fails its check", "7200", ""},
		{"an item that is not taken", "820100", ""},
	} {
		for name, f := range map[string]Format{"p": plain, "o": once, "l": lenient, "s": shared} {
			var want error
			if !strings.Contains(row.accepted, name) {
				want = errBad
			}
			if err := f.Decode(unhex(t, row.bytes), new(sample).fields); !errors.Is(err, want) {
				t.Errorf("%s, format %s: got %v, want %v", row.name, name, err, want)
			}
		}
	}
}

func TestOnlyAliasSharesTheMessage(t *testing.T) {
	for _, f := range []Format{plain, shared} {
		b, got, want := Append(nil, full().fields), new(sample), full()
		err := f.Decode(b, got.fields)
		clear(b)
		if want.Aliased[0] = 0; err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%+v: got %+v, %v; want %+v", f, got, err, want)
		}
	}
}

func TestSkimChecksTypesAndNoValues(t *testing.T) {
	for input, want := range map[string]error{"088002 5201ff": nil, "0a00": errBad, "0801 0801": errBad} {
		var got sample
		var seen uint64
		err := once.Decode(unhex(t, input), func(c *Codec) {
			c.Skim(true)
			got.fields(c)
			seen = c.Seen()
		})
		if !errors.Is(err, want) || !reflect.DeepEqual(got, sample{}) || err == nil && seen != 1<<1|1<<10 {
			t.Errorf("%s: got %+v, seen %b, %v; want %v", input, got, seen, err, want)
		}
	}
}

func TestEnvelopeHasOneField(t *testing.T) {
	if f, err := plain.Envelope(unhex(t, "1a0161")); err != nil || f.Number != 3 || !f.HasBytes() || string(f.Bytes) != "a" {
		t.Errorf("got %+v, %v", f, err)
	}
	for _, input := range []string{"", "1a00 1a00", "1a01"} {
		if f, err := plain.Envelope(unhex(t, input)); !errors.Is(err, errBad) {
			t.Errorf("%q: got %+v, %v", input, f, err)
		}
	}
}

func TestFirstNumber(t *testing.T) {
	for input, want := range map[string]Number{"": 0, "82": 0, "02": 0, "8201": 16} {
		if got := FirstNumber(unhex(t, input)); got != want {
			t.Errorf("%q: got %d, want %d", input, got, want)
		}
	}
}

// FuzzDecode holds that a decoder fails only with the format's error, and that what it accepts survives a round trip.
func FuzzDecode(f *testing.F) {
	f.Add(Append(nil, full().fields))
	f.Add(unhex(f, "7b 0801 7c 0a00 5001 1830"))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, format := range []Format{plain, once, lenient, shared} {
			var first, second sample
			if err := format.Decode(b, first.fields); err != nil {
				if !errors.Is(err, errBad) {
					t.Errorf("%+v: got %v", format, err)
				}
				continue
			}
			if format.Lenient {
				first.Time = 0 // it skips the fixed64 field that the encoder writes
			}
			first.Texts = slices.DeleteFunc(first.Texts, func(s string) bool { return s == "" }) // these are not written
			if len(first.Texts) == 0 {
				first.Texts = nil
			}
			err := format.Decode(Append(nil, first.fields), second.fields)
			if err != nil || !reflect.DeepEqual(first, second) {
				t.Errorf("%+v: %+v became %+v, %v", format, first, second, err)
			}
		}
	})
}

package delta

import (
	"bytes"
	"encoding/hex"
	"math/rand/v2"
	"slices"
	"testing"
)

func noise(seed byte, n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(b)
	return b
}

// roundTrip returns the size of the difference.
func roundTrip(t *testing.T, old, data []byte) int {
	t.Helper()
	difference, err := Encode(nil, Sign(old), data)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := Apply(nil, old, difference, len(data)); err != nil || !bytes.Equal(got, data) {
		t.Fatalf("got %d bytes and %v, want the %d bytes that were encoded", len(got), err, len(data))
	}
	return len(difference)
}

func TestEditCostsItsOwnSize(t *testing.T) {
	old, edit := noise(1, 10_000), []byte("an edit")
	for _, c := range []struct {
		name string
		data []byte
		most int
	}{
		{"the same", old, 5},
		{"appended", slices.Concat(old, edit), 20},
		{"prepended", slices.Concat(edit, old), 20},
		{"inserted", slices.Concat(old[:5000], edit, old[5000:]), minPiece + 30},
		{"overwritten in the last whole piece", slices.Concat(old[:9500], edit, old[9507:]), minPiece + 30},
		{"a part removed", slices.Concat(old[:3000], old[7000:]), 2 * minPiece},
		{"halves swapped", slices.Concat(old[5120:], old[:5120]), 20},
		{"cut short", old[:100], 110},
		{"unrelated", noise(2, 10_000), 10_010},
	} {
		if got := roundTrip(t, old, c.data); got > c.most {
			t.Errorf("%s: got a difference of %d bytes, want at most %d", c.name, got, c.most)
		}
	}
}

func TestLargestSignatureFits(t *testing.T) {
	if old := make([]byte, MaxOld); roundTrip(t, old, old[:MaxOld/2]) > 10 {
		t.Error("equal pieces are not joined to one step")
	}
}

func TestRollingGivesTheChecksumOfEachWindow(t *testing.T) {
	data := noise(1, 5000)
	for _, n := range []int{1, minPiece, 1500} {
		r, sum := newRoller(make([]byte, n)), checksum(data[:n])
		for at := 1; at+n <= len(data); at++ {
			if sum = r.roll(sum, data[at-1], data[at-1+n]); sum != checksum(data[at:at+n]) {
				t.Fatalf("wrong checksum for %d bytes at %d", n, at)
			}
		}
	}
}

func TestFormats(t *testing.T) {
	old := bytes.Repeat([]byte("resonate\n"), 100)
	sig := Sign(old)
	difference, _ := Encode(nil, sig, append([]byte("a\n"), old...))
	if got, want := hex.EncodeToString(sig)+" "+hex.EncodeToString(difference), "840780044d18d0e1dc9b734d 02610a840700"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestMalformedDifferences(t *testing.T) {
	for name, difference := range map[string][]byte{
		"empty":                 {},
		"too short":             {1, 'a', 2, 0},
		"too long":              {1, 'a', 4, 0},
		"beyond the old data":   {0, 4, 1},
		"literal is cut":        {4, 'a'},
		"a step after the last": {0, 4, 0, 0, 1, 0},
	} {
		if got, err := Apply(nil, []byte("abcd"), difference, 4); err == nil {
			t.Errorf("%s: got %q, want an error", name, got)
		}
	}
}

func FuzzApply(f *testing.F) {
	f.Add([]byte("abcd"), []byte{1, 'x', 3, 1}, uint16(4))
	f.Fuzz(func(t *testing.T, old, difference []byte, size uint16) {
		room := make([]byte, 0, size)
		if got, err := Apply(room, old, difference, int(size)); err == nil && (len(got) != int(size) || cap(got) != cap(room)) {
			t.Errorf("got %d bytes in a buffer of %d, want %d", len(got), cap(got), size)
		}
	})
}

func FuzzEncode(f *testing.F) {
	f.Add(Sign(noise(1, 2000)), noise(1, 3000))
	f.Fuzz(func(t *testing.T, sig, data []byte) {
		// A step takes up to 9 bytes, and a last piece of one byte can match twice for each whole one.
		if got, err := Encode(nil, sig, data); err == nil && len(got) > len(data)+(len(data)/minPiece+2)*18 {
			t.Errorf("got a difference of %d bytes for %d", len(got), len(data))
		}
		if len(sig) > 0 && len(sig) <= MaxOld && len(data) > 0 {
			difference, _ := Encode(nil, Sign(sig), data)
			if _, err := Apply(nil, sig, difference, len(data)); err != nil {
				t.Error(err)
			}
		}
	})
}

func BenchmarkDifference(b *testing.B) {
	old := noise(1, 128<<10)
	for name, data := range map[string][]byte{"edited": append([]byte("an edit"), old...), "unrelated": noise(2, len(old))} {
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(len(data)))
			var difference, result []byte
			for b.Loop() {
				difference, _ = Encode(difference[:0], Sign(old), data)
				result, _ = Apply(result[:0], old, difference, len(data))
			}
		})
	}
}

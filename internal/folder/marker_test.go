package folder

import (
	"strings"
	"testing"
)

func TestParseMarkerRefuses(t *testing.T) {
	good := Marker{Device: 1, Inode: 2}
	good.Folder.ID[0], good.Node[0] = 1, 1
	if m, err := ParseMarker(good.String()); err != nil || m.String() != good.String() {
		t.Fatalf("round trip: got %v, %v, want %v", m, err, good)
	}
	for _, row := range []struct{ name, text string }{
		{"empty", ""},
		{"of another format", strings.Replace(good.String(), "resonate 1", "resonate 2", 1)},
		{"no node", "resonate 1\nfolder 01000000000000000000000000000000\n"},
		{"short folder", "folder 0100\n"},
		{"odd root", "root 1\n"},
		{"a line of one word", "resonate\n"},
		{"binary", "\x00\xff\n"},
	} {
		if m, err := ParseMarker(row.text); err == nil {
			t.Errorf("%s: got %v, want an error", row.name, m)
		}
	}
}

func FuzzParseMarker(f *testing.F) {
	f.Add("resonate 1\nfolder 01000000000000000000000000000000\nshared 1\nnode aeaaaaaaaaaaaaaaaaaaaaaaaa\nroot 1 2\n")
	f.Fuzz(func(t *testing.T, text string) {
		m, err := ParseMarker(text)
		if err != nil {
			return
		}
		if again, err := ParseMarker(m.String()); err != nil || again.String() != m.String() {
			t.Errorf("%q: got %v, %v after a round trip", text, again, err)
		}
	})
}

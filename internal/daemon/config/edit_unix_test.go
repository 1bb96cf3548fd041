//go:build unix

package config

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"

	"resonate/internal/test/level"
)

func TestDraftKeepsTheUsersLines(t *testing.T) {
	const head = "# mine\ndir = '/docs'\n"
	for _, row := range []struct{ name, text, key, value, want string }{
		{"append", head + "port = 7", "max-send", "1K", head + "port = 7\nmax-send = \"1KiB\"\n"},
		{"replace", head + "max-send = 5 # slow\nport = 7\n", "max-send", "", head + "max-send = \"0\"\nport = 7\n"},
		{"several lines", head + "peer = [\n  'a:1',\n]\n# end\n", "peer", "b:2", head + "peer = [\"b:2\"]\n# end\n"},
		{"brackets in strings and comments", head + "exclude = [ # ]'\n  'a]', \"b\\\"]\",\n]\nsite = 'x'\n", "site", "", head + "exclude = [ # ]'\n  'a]', \"b\\\"]\",\n]\n"},
		{"strings of several lines", head + "site = \"\"\"\nx\\\n\"\"\"\"\nconflict = '''\ncopy'''\n", "conflict", "latest", head + "site = \"\"\"\nx\\\n\"\"\"\"\nconflict = \"latest\"\n"},
		{"indented, with CRLF", head + "  \"site\" = 'x' # y\r\nport = 7\r\n", "site", "z", head + "site = \"z\"\nport = 7\r\n"},
		{"remove", head + "site = 'x'\n", "site", "", head},
	} {
		h := Homes{Config: t.TempDir()}
		f := File{Path: h.Path("docs")}
		if err := f.create(row.text); err != nil {
			t.Fatal(err)
		}
		d, err := h.Draft("/docs", "")
		if err == nil {
			err = d.Set(row.key, row.value)
		}
		if err != nil {
			t.Fatalf("%s: %v", row.name, err)
		}
		undo, err := d.Save()
		if got, _ := os.ReadFile(f.Path); err != nil || string(got) != row.want {
			t.Fatalf("%s: got %q, %v, want %q", row.name, got, err, row.want)
		}
		err = undo()
		if got, _ := os.ReadFile(f.Path); err != nil || string(got) != row.text {
			t.Errorf("%s: got %q, %v after undo, want %q", row.name, got, err, row.text)
		}
	}
}

func TestGeneratedDraftStaysRemovable(t *testing.T) {
	d, err := Homes{Config: t.TempDir()}.Draft("/docs", "")
	if err == nil {
		err = d.Set("max-recv", "2MB")
	}
	if err != nil || !unchanged(d.text) || !strings.Contains(d.text, `max-recv = "2MB"`) {
		t.Errorf("got %q, %v, want the limit under a valid checksum", d.text, err)
	}
}

// Ten times as many lines take about ten times as much memory to read and to edit, and so as much work.
func TestLongFileCostsItsLength(t *testing.T) {
	if level.RanAlone(t) {
		return
	}
	for _, row := range []struct{ head, line, tail string }{
		{"exclude = [\n", "  '/data/[%d]',\n", "]\n"},
		{"", "unknown%d = 1\n", ""},
	} {
		allocated := func(lines int) uint64 {
			text := []byte(row.head)
			for i := range lines {
				text = fmt.Appendf(text, row.line, i)
			}
			text = append(text, row.tail...)
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			New().parse("docs.toml", string(text), "")
			placeOf(string(text), "hold")
			runtime.ReadMemStats(&after)
			return after.TotalAlloc - before.TotalAlloc
		}
		if short, long := allocated(200), allocated(2000); long > 20*short {
			t.Errorf("%q: got %d bytes for 200 lines, and %d for 2,000", row.line, short, long)
		}
	}
}

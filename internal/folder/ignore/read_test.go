package ignore

import (
	"runtime"
	"strings"
	"testing"
	"unicode/utf16"

	"resonate/internal/test/level"
)

// wide returns text in UTF-16, the low byte first.
func wide(text string) string {
	var b strings.Builder
	for _, u := range utf16.Encode([]rune(text)) {
		b.WriteByte(byte(u))
		b.WriteByte(byte(u >> 8))
	}
	return b.String()
}

// TestRead has rules as editors and shells of Windows and old Macs save them. An invalid file ignores everything.
func TestRead(t *testing.T) {
	const rules = "node_modules/\r\nBüro/*.txt\r\nソース\r\n# größer\r\n!/a/keep\r\n"
	for _, row := range []struct{ name, text, invalid string }{
		{"UTF-8", rules, ""},
		{"UTF-8 with a mark", "\xef\xbb\xbf" + rules, ""},
		{"UTF-16", "\xff\xfe" + wide(rules), ""},
		{"carriage returns", strings.ReplaceAll(rules, "\r\n", "\r"), ""},
		{"UTF-16 without a mark", wide(rules), "line 1 "},
		{"code page 1252", "node_modules/\r\nB\xfcro/*.txt\r\n!/a/keep\r\n", "line 2 "},
		{"a comment in an old code page", "# gr\xf6\xdfer\r\n" + rules, "line 1 "},
		{"a line by PowerShell behind others", rules + wide("dist\r\n"), "UTF-16"},
		{"a line by another shell behind those of PowerShell", "\xff\xfe" + wide("node_modules/\r\n") + rules, "UTF-16"},
	} {
		f, err := Read(Name, []byte(row.text))
		if (err == nil) != (row.invalid == "") || err != nil && !strings.Contains(err.Error(), row.invalid) {
			t.Errorf("%s: got %v, want %q", row.name, err, row.invalid)
		}
		m := New(f, func(string) *File { return nil })
		for _, path := range []string{"node_modules/", "a/node_modules/", "Büro/a.txt", "a/ソース"} {
			name, isDir := strings.CutSuffix(path, "/")
			if !m.Ignored(name, isDir) {
				t.Errorf("%s: %s is not ignored", row.name, path)
			}
		}
		for _, path := range []string{"Buero/a.txt", "Büro/a.doc", "Bistro/a.txt", "a/keep", "notes", "größer"} {
			if got := m.Ignored(path, false); got != (err != nil) {
				t.Errorf("%s: %s is ignored: got %v, want %v", row.name, path, got, !got)
			}
		}
		if m.Ignored(Name, false) {
			t.Errorf("%s: the file itself is ignored, so no peer can repair it", row.name)
		}
	}
}

// FuzzRead has whatever stands in a rule file read, and matched.
func FuzzRead(f *testing.F) {
	f.Add([]byte("B\xfcro/\\\n[\x83[]\n*\xe4*\n\xff"), "Büro")
	f.Add([]byte("\xff\xfex\x00/\x00\r\x00!\xfc"), "x")
	f.Fuzz(func(t *testing.T, text []byte, path string) {
		read, _ := Read("x", text)
		New(read, func(string) *File { return nil }).Ignored(path, false)
	})
}

func TestReadAgreesWithTodaysGit(t *testing.T) {
	for _, row := range []struct {
		source, text, path string
		want               bool
	}{
		{Name, "Icon[\r]\n", "Icon\r", true},
		{".gitignore", "Icon[\r]", "Icon\r", true},
		{".gitignore", "a\rb\n", "a\rb", true},
		{".gitignore", "a\rb\n", "a", false},
		{".gitignore", "a\rb\r", "a", true},
		{Name, "foo**/bar", "foobar", false},
		{Name, "foo**/bar", "foo/x/bar", false},
		{Name, "foo**/bar", "food/bar", true},
		{Name, "foo/**/bar", "foo/x/y/bar", true},
	} {
		f, _ := Read(row.source, []byte(row.text))
		if got := New(f, func(string) *File { return nil }).Ignored(row.path, false); got != row.want {
			t.Errorf("%q in %s ignores %q: got %v, want %v", row.text, row.source, row.path, got, row.want)
		}
	}
}

// A line whose cost grows with its square allocates gigabytes, or takes minutes.
func TestLongestLine(t *testing.T) {
	if level.RanAlone(t) {
		return
	}
	for _, piece := range []string{"a", `\a`, "[:", "a/", "é"} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		f, _ := Read(Name, []byte("[x]["+strings.Repeat(piece, MaxSize/8)+"x]"+strings.Repeat(piece, MaxSize/4)+"x]"))
		runtime.ReadMemStats(&after)
		if got := after.TotalAlloc - before.TotalAlloc; f.Len() == 0 || got > 200*MaxSize {
			t.Errorf("%s: got %d rules for %d bytes of memory, want a rule for at most 200 MiB", piece, f.Len(), got)
		}
	}
}

package ignore

import (
	"strings"
	"testing"
	"unicode/utf8"
)

func ignoresBy(source, text, path string) (ignored, named bool) {
	f, _ := ParseText(source, []byte(text))
	return New(f, func(string) *File { return nil }).Ignored(path, false), f.InOtherSyntax() != nil
}

func TestLineInAnotherSyntax(t *testing.T) {
	for _, row := range []struct {
		text, path     string
		ignored, named bool
	}{
		{"(?d)Private", "a/Private", true, true},
		{"(?d)a/b", "x/a/b", true, true},
		{"(?d)/a", "x/a", false, true},
		{"(?d)(?i)*.ke[x-z]", "ID.KEY", true, true},
		{"*.{pem,k{ey,dbx}}", "a.kdbx", true, true},
		{"*.{pem,key}", "a.{pem,key}", true, true},
		{" \tsecret", "secret", true, true},
		{"secret\t", "secret", true, true},
		{"secret  # my own", "secret", true, true},
		{"secret #mine", "secret", true, true},
		{"secret // mine", "secret", true, true},
		{"./secret", "secret", true, true},
		{"]secret", "secret", true, true},
		{"*.log\n(?i)!keep.log", "keep.log", true, true},
		{"*.log\n  !keep.log", "keep.log", true, true},
		{"(?d)*.log\n!keep.log", "keep.log", false, true},
		{"{!a,b}\n", "!a", true, true},
		{`"Private notes/"`, "Private notes/diary", true, true},
		{`'Private notes'/`, "Private notes/diary", true, true},
		{`docs/"Private notes"`, "docs/Private notes", true, true},
		{"“Private notes”", "Private notes", true, true},
		{`"./a b"`, "a b", true, true},
		{`"Private\tax"`, "Private/tax", true, true},
		{`"a b" "c d"`, "c d", true, true},
		{`"a, b"`, "a, b", true, true},
		{`"a, b"`, "a", false, true},
		{"a, b", "a", true, true},
		{"build/*,dist/*", "dist/a", true, true},
		{"a , b", "b", true, true},
		{"a, b", "a, b", true, true},
		{"*.log,*.{pem,key}", "id.key", true, true},
		{`  "a",`, "a", true, true},
		{`["a", 'b c']`, "b c", true, true},
		{"[one, two]", "two", true, true},
		{"- secret", "secret", true, true},
		{`- "*.key"`, "id.key", true, true},
		{"+ public", "public", false, true},
		{"*.log\n!a.log, b.log", "a.log", true, true},
		{"Private\u00a0notes", "Private notes", true, true},
		{"secret\u00a0", "secret", true, true},
		{"\u200bsecret", "secret", true, true},
		{"*,v", "a", false, false},
		{"*.py,cover", "a.py", false, false},
		{"*[,;]*", "a", false, false},
		{`Smith\, John`, "Smith", false, false},
		{"Tom's and Ann's", "Toms and Anns", false, false},
		{"-secret", "secret", false, false},
		{"Issue #12", "Issue", false, false},
		{`a \# b`, "a", false, false},
		{`a\ `, "a", false, false},
		{"{{name}}", "name", false, false},
		{"My Files (old)", "My", false, false},
		{"  # a note\n// another", "# a note", false, false},
	} {
		if ignored, named := ignoresBy(Name, row.text, row.path); ignored != row.ignored || named != row.named {
			t.Errorf("%q with %q: ignored %v, named %v; want %v, %v", row.text, row.path, ignored, named, row.ignored, row.named)
		}
	}
	if ignored, named := ignoresBy(GitName, "(?d)a\n a\n{a,b}\na # note", "a"); ignored || named {
		t.Errorf("in a .gitignore: ignored %v, named %v", ignored, named)
	}
}

func FuzzOtherSyntax(f *testing.F) {
	f.Add("(?i) {a,{b,c}}[d] # e")
	f.Add(`a {b,c}\ #d `)
	f.Add("\"a\", 'b'\u00a0")
	f.Fuzz(func(t *testing.T, name string) {
		ignoresBy(Name, name, name)
		if name == "" || !utf8.ValidString(name) || strings.ContainsAny(name, "/\n\r\t\x00") {
			return
		}
		if ignored, _ := ignoresBy(Name, "/"+Escape(name), name); !ignored {
			t.Errorf("%q does not match %q", Escape(name), name)
		}
	})
}

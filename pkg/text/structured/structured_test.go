package structured

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"resonate/pkg/text/textmerge"
)

// An edit is a text in which one side puts a line at ①, and the other at ②. A bar ends a line.
type edit struct {
	name, text, mine, theirs string
	merges                   bool
}

func (e edit) versions() (base, mine, theirs []byte) {
	with := func(first, second string) []byte {
		return []byte(strings.ReplaceAll(strings.NewReplacer("①", first, "②", second).Replace(e.text), "|", "\n"))
	}
	return with("", ""), with(e.mine+"|", ""), with("", e.theirs+"|")
}

var edits = []edit{
	{"other keys.json", `{|①"a":1e999,|②"z":1}`, `"k":1,`, `"l":{"k":"k"},`, true},
	{"same key.json", `[{|①"a":1,|②"z":1}]`, `"k":1,`, `"\u006b":2,`, false},
	{"marked.ipynb", "\ufeff" + `{|①"a":1,|②"z":1}`, `"k":1,`, `"k":1,`, false},
	{"no comma.json", `[|① |②]`, `1`, `2`, false},
	{"repeated before.json", `{|①"//":1,|②"//":1}`, `"k":1,`, `"l":1,`, true},
	{"another repeat.json", `{|①"//":1,|②"//":1}`, `"k":1,`, `"k":1,`, false},
	{"invalid side.json", `{|①"a":1,|②"z":1}`, `"k":1`, `"k":1,`, true},
	{"other tables.toml", `[[a]]|①[[a]]|②`, `k=1`, `k=1`, true},
	{"same key.toml", `[a]|①x=1|②`, `k=1`, `"k"=1`, false},
	{"Pipfile", `①[a]|②`, `[b]`, `[b]`, false},
	{"elements.xml", `<a>|①<b/>|②</a>`, `<c k="1"/>`, `<c k="1"/>`, true},
	{"namespaces.xml", `<a|①xmlns:n="u"|②/>`, `k="1"`, `n:k="1"`, true},
	{"attribute.svg", `<a|①x="1"|②/>`, `k="1"`, `k="2"`, false},
	{"latin.xml", "<?xml version='1.0' encoding='ISO-8859-1'?><a|①x='\xe4'|②/>", `k="1"`, `k="2"`, false},
	{"entity.xml", `<!DOCTYPE a [<!ENTITY e "x">]><a|①x="&e;"|②/>`, `k="1"`, `k="2"`, false},
	{"roots.xml", `①<!-- -->|②`, `<a/>`, `<b/>`, false},
	{"documents.yaml", `①a: 1|---|②a: 1|`, `k: 1`, `k: 1`, true},
	{"same key.YML", `a: 1|---|①a: !Ref x|②`, `k: 1`, `"k": 2`, false},
	{"list or map.yaml", `a:|①# note|②`, `  - x`, `  k: 1`, false},
	{"chat.txt", `①Ann: hello|②`, `Bob: hi`, `Bob: bye`, true},
	{"chat", `①Ann: hello|②`, `Bob: hi`, `Bob: bye`, true},
	{"view.base", `①views:|  - type: table|②`, `filters: a`, `filters: b`, false},
	{"other keys.base", `①views:|  - type: table|②`, `filters: a`, `formulas: b`, true},
	{"comments.json", `{|// look|①"a":1, /* " */|②"z":1,|}`, `"k":1,`, `"k":2,`, false},
	{"other keys.jsonc", `{|// look|①"a":"//",|②"z":1,|}`, `"k":1,`, `// "k":2,`, true},
	{"comment.json", `{|①"a":1,|②"z":1}`, `"k":1, // why`, `"k":2,`, false},
	{"properties.md", `---|①title: Trip|②---|Book: it: now|`, `tags: [a]`, `tags: [b]`, false},
	{"windows.mdx", "\ufeff---\r|①title: Trip\r|②---\r|Text\r|", "tags: a\r", "tags: b\r", false},
	{"body.md", `---|①title: Trip|---|②`, `tags: [a]`, `tags: [b]`, true},
	{"rules.md", `Title|---|①a: 1|②---|`, `k: 1`, `k: 2`, true},
	{"page.md", `+++|①title="Trip"|②+++|Text|`, `tags=1`, `tags=2`, false},
	{"same key.ini", `; note|[a]|①flag|x=a b|②`, `k = one`, `K: two`, false},
	{"empty value.ini", `[a]|①x=C:\|②`, `k=`, `k=`, false},
	{"same section.cfg", `[a]|①[b]|x=a b|②`, `[c]`, `[c]`, false},
	{"other sections.ini", `[DEFAULT]|①[b]|x=a b|②`, `k=one`, `k=two`, true},
	{"list.service", `[Unit]|①After=a|After=b|②`, `After=c`, `After=d`, true},
	{"config", `[core]|①	editor = vi|②`, `	pager = less`, `	pager = more`, false},
	{".env", `①HOST=a|②`, `USER=ann`, `USER=bob`, false},
	{"script.py", `①print(x)|②`, `x = f()`, `x = g()`, true},
	{"song.txt", `[Verse]|①la la|②`, `[Chorus]`, `[Chorus]`, true},
	{"encodings.csv", `①a;b|②`, "Köln", "F\xfcrth", false},
	{"marked.csv", `①a;b|②`, "\ufeffx", "F\xfcrth", false},
	{"legacy.csv", `①a;b|②`, "K\xf6ln", "F\xfcrth", true},
	{"ascii.csv", `①a;b|②`, "Leeds", "F\xfcrth", true},
}

func (e edit) try(t *testing.T) {
	base, mine, theirs := e.versions()
	want, err := textmerge.Merge(base, mine, theirs)
	if err != nil {
		t.Fatalf("the lines do not merge: %v", err)
	}
	got, err := Merge(e.name, base, mine, theirs)
	if e.merges && !bytes.Equal(got, want) || !e.merges && !errors.Is(err, textmerge.ErrConflict) {
		t.Errorf("got %.100q, %v; want merged: %t", got, err, e.merges)
	}
}

func TestMerge(t *testing.T) {
	for _, e := range edits {
		t.Run(e.name, e.try)
	}
}

func TestOneSideChangesTheEncoding(t *testing.T) {
	const wide, legacy = "Köln\nLeeds\n", "K\xf6ln\nLeeds\n"
	for _, c := range []struct {
		base, converted, added string
		merges                 bool
	}{
		{legacy, wide, "F\xfcrth\n", false},
		{wide, legacy, "Fürth\n", false},
		{legacy, wide, "York\n", true},
		{wide, legacy, "York\n", true},
	} {
		got, err := Merge("places.csv", []byte(c.base), []byte(c.converted), []byte(c.base+c.added))
		if c.merges && string(got) != c.converted+c.added || !c.merges && !errors.Is(err, textmerge.ErrConflict) {
			t.Errorf("%q and %q: got %q, %v; want merged: %t", c.converted, c.base+c.added, got, err, c.merges)
		}
	}
}

func TestHostileTexts(t *testing.T) {
	many := func(s string) string { return strings.Repeat(s, 200_000) }
	laughs := "a0: &a0 x|"
	for i := range 100 {
		laughs += fmt.Sprintf("a%d: &a%[1]d [*a%d, *a%[2]d]|", i+1, i)
	}
	for _, e := range []edit{
		{"deep.yaml", "①" + many("[") + "|②", " ", " ", true},
		{"deep.toml", "①a=" + many("{a=") + "|②", " ", " ", true},
		{"deep.xml", "①" + many("<a>") + "|②", " ", " ", true},
		{"aliases.yaml", "①" + laughs + "②", "k: 1", "l: 1", true},
		{"keys.toml", "①" + many("a.") + "a=1|②", "k=1", "l=1", false},
		{"large.yaml", "①a: " + many("words ") + "|②", "k: 1", "l: 1", false},
		{"large.txt", "①" + many("Words. ") + "|②", "k", "l", true},
		{"large.csv", "①a: " + many("words ") + "|②", "k: 1", "l: 1", true},
		{"large.ini", "[a]|①k=" + many("words ") + "|②", "k=a", "l=b", false},
	} {
		t.Run(e.name, e.try)
	}
}

func FuzzMerge(f *testing.F) {
	for _, e := range edits {
		f.Add(e.text, e.mine, e.theirs)
	}
	f.Fuzz(func(t *testing.T, text, first, second string) {
		base, mine, theirs := edit{text: text, mine: first, theirs: second}.versions()
		got, err := Merge("f.yaml", base, mine, theirs)
		if swapped, _ := Merge("f.yaml", base, theirs, mine); !bytes.Equal(got, swapped) {
			t.Errorf("got %q, and %q with the sides swapped", got, swapped)
		}
		if _, other := Merge("f.conf", base, mine, theirs); other == nil && err != nil && json.Valid(mine) && json.Valid(theirs) {
			t.Errorf("got %v for JSON only under one name", err)
		}
		if err == nil && json.Valid(mine) && json.Valid(theirs) && !json.Valid(got) {
			t.Errorf("got %q, want valid JSON", got)
		}
	})
}

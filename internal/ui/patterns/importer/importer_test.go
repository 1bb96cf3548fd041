package importer

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
	"unicode/utf8"

	"resonate/internal/folder/ignore"
)

type files map[string]string

// folderWith makes the directory "top" with these files, whose paths may begin with ../, and returns its path.
func folderWith(t *testing.T, content files) string {
	t.Helper()
	dir, all := t.TempDir(), fstest.MapFS{}
	for name, text := range content {
		all[filepath.ToSlash(filepath.Join("top", name))] = &fstest.MapFile{Data: []byte(text)}
	}
	if err := os.CopyFS(dir, all); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, "top")
}

func TestListsKeepTheirMeaning(t *testing.T) {
	const st, nc = ".stignore", nextcloudList
	for _, row := range []struct {
		name            string
		files           files
		ignored, synced string // paths; a directory ends in a slash
		inexact         string // their lines
	}{
		{"Syncthing", files{st: "// note\r\n# note [\r\n(?d)a\r\n\r\n  /b\r\nc/d\r\ne/\r\n#recycle"},
			"a x/a/f b x/c/d e/f #recycle .stignore", "x/b c/x e/", ""},
		{"a list above", files{"../" + st: ".env\n/top/dumps\n/t*/a/b\ntop/c\n/other/d\n/e"}, ".env x/.env dumps/f a/b c", "f x/dumps d e", ""},
		{"above, for the folder itself", files{"../" + st: "/top\ntop/\n*.key", "f": ""}, "a.key", "f d/f", ""},
		{"above, for all but another", files{"../" + st: "*.key\n!/other\n*", "f": ""}, "a.key", "f d/f", ""},
		{"above, for all but this", files{"../" + st: "*.key\n!/top\n*", "f": ""}, "a.key", "f d/f", ""},
		{"above, for all but a part", files{"../" + st: "!/top/src\n*", "f": ""}, "f d/", "src/f", ""},
		{"Nextcloud above", files{"../" + nc: "*.key\ntop/d/f", "f": ""}, "a.key d/f", "f", ""},
		{"choices", files{st: "*.{tmp,b{ak,k}}\n{one}\n\\{x,y\\}"}, "a.tmp a.bak a.bk one {x,y}", "a.b x", ""},
		{"any case", files{st: "(?d)(?i)*.j[a-c]"}, "A.JB a.jb", "a.jd", ""},
		{"two stars", files{st: "/d/**.key\nte**st"}, "d/a.key d/e/f/a.key x/tele/sub/rest", "a.key", ""},
		{"another escape", files{st: "#escape=|\na\\b\n|[c|]"}, "a/b [c]", "c", ""},
		{"the first match wins", files{st: "secret.log\n!*.log\n*.l*"}, "secret.log a.lst", "a.log", "2"},
		{"an exception below ignored parents", files{st: "/Docs/work/pay\n!/Docs/work\n*"},
			"note Docs/private/ Docs/f x/Docs/ Docs/work/pay/f", "Docs/ Docs/work/f Docs/work/d/f", ""},
		{"two of them", files{st: "!/a/b/c\n!/a/d/\n/a\n*.tmp"}, "a/f a/b/f a/e/ x.tmp", "a/b/c/f a/b/c/x.tmp a/d/f f", ""},
		{"in any case", files{st: "(?i)!/docs/work\n/*"}, "f Docs/f", "Docs/WORK/f", ""},
		{"an exception opens no other directory", files{st: "!/a/b\nprivate"}, "a/private/f private/", "a/f a/b/private/f", ""},
		{"an exception at any depth", files{st: "/secret\n!*.jpg\n*", "a/b/p.jpg": "", "c/f": "", "secret/p.jpg": ""},
			"a/f a/b/f c/ secret/", "p.jpg a/b/p.jpg a/b/new.jpg", "2"},
		{"below a wildcard", files{st: "!/p/*/src\n*", "p/a/src/f": "", "p/b/f": ""}, "p/a/f p/b/", "p/a/src/f", "1"},
		{"includes", files{st: "#include ../one\n#include ../one\n!c", "../one": "a\n#include\td/two", "../d/two": "c\n#include ../one"}, "a c", "b", ""},
		{"lines that are not understood", files{st: "[a\n(?x)b\n{c\n./d\n#include\n(?d)\n[äö]x\nok"}, "[a b {c d äx ok", "f", "1 2 3 4 5 6 7"},
		{"a byte order mark", files{st: "\xef\xbb\xbfa"}, "a", "b", ""},
		{"UTF-16", files{nc: "\xff\xfea\x00\r\x00\n\x00b\x00"}, "a b", "c", ""},
		{"Nextcloud", files{nc: "# note\n]a\nb/\nc/d\n!e\n\\#f\nIcon\\r*\n{g,h}"}, "x/a x/b/ c/d !e #f Icon\r {g,h} " + nc, "b x/c/d e g", ""},
		{"in a directory", files{"d[1]/" + nc: "a\nb/c", "d[1]/e/" + nc: "f"},
			"d[1]/a d[1]/x/a d[1]/b/c d[1]/e/f d[1]/" + nc, "a d[1]/x/b/c d[1]/f", ""},
		{"Dropbox", files{"rules.dropboxignore": "# note\n*.log\n!keep.log\n/build/"}, "x/a.log build/ rules.dropboxignore", "keep.log x/build/", ""},
		{"Resilio", files{".sync/IgnoreList": "# note\na\nb\\c\n\\d\n[e]\nf/**/g\n!h"}, "x/a b/c d [e] f/x/y/g .sync/", "x/b/c x/d e", "7"},
		{"Seafile", files{"seafile-ignore.txt": "# note\na\nb/\nc/*.html\n*.key\n[d]\n*/e/"},
			"a b/f c/x.html c/d/x.html x/y/z.key [d] x/y/e/", "x/a x/b/ x.html d", ""},
		{"an exception leaves another tool's list alone", files{st: "!/a\n*.tmp", nc: "secret"}, "a/secret", "a/x.tmp", ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			im, err := Find(folderWith(t, row.files))
			if err != nil {
				t.Fatal(err)
			}
			m := matcherOf(im.Patterns)
			for want, paths := range map[bool]string{true: row.ignored, false: row.synced} {
				for path := range strings.SplitSeq(paths, " ") {
					if got := m.Ignored(strings.CutSuffix(path, "/")); got != want {
						t.Errorf("%q: ignored %v, want %v; the patterns are %q", path, got, want, im.Patterns)
					}
				}
			}
			var inexact []string
			for _, d := range im.InexactLines {
				inexact = append(inexact, fmt.Sprint(d.Number))
			}
			if got := strings.Join(inexact, " "); got != row.inexact {
				t.Errorf("named the lines %q, want %q", got, row.inexact)
			}
			if lines := m.Own().InOtherSyntax(); lines != nil {
				t.Errorf("status would warn of %v", lines)
			}
		})
	}
}

func TestExceptionsLeaveTheRuleFilesInForce(t *testing.T) {
	for _, content := range []files{
		{".stignore": "!/docs\n*.tmp"}, {".stignore": "!/docs\n*"}, {"rules.dropboxignore": "!secret"},
	} {
		im, err := Find(folderWith(t, content))
		if err != nil {
			t.Fatal(err)
		}
		m := matcherOf(im.Patterns).WithFiles(func(string) *ignore.File { return ignore.Parse(ignore.Name, []byte("secret")) })
		if !m.Ignored("docs/secret", false) || !m.Ignored("docs/.secret.swp", false) || m.Ignored("docs/f", false) {
			t.Errorf("%q do not leave docs to the rule file", im.Patterns)
		}
	}
}

func TestUnreadableListIsAnError(t *testing.T) {
	for want, content := range map[string]files{
		".stignore: line 2 ":                  {".stignore": "a\nB\xfcro"},
		"more: line 1 ":                       {".stignore": "#include more", "more": "m\x00\n\x00"},
		".stignore, line 2: ":                 {".stignore": "a\n#include ../missing"},
		"IgnoreList: it is not a regular":     {".sync/IgnoreList/f": ""},
		"seafile-ignore.txt: it is longer":    {"seafile-ignore.txt": strings.Repeat("a\n", ignore.MaxSize)},
		nextcloudList + ": line 1 ":           {"a/b/" + nextcloudList: "\xfc"},
		"rules.dropboxignore: line 1 has a N": {"rules.dropboxignore": "a\x00"},
	} {
		if _, err := Find(folderWith(t, content)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

// FuzzLists checks that each list gives only patterns that a machine accepts.
func FuzzLists(f *testing.F) {
	f.Add("!(?i)a**b/{c,{d,e}}[f]\n*\n#include .stignore")
	f.Add("#escape=|\n]a\\b|\n!\n/\n{,}\n!{,a}\n[ä\n!#a")
	f.Fuzz(func(t *testing.T, text string) {
		if regexp.MustCompile(`#include.*[/\\]`).MatchString(text) {
			return // it could name any file
		}
		content := files{"d/" + nextcloudList: text}
		for _, tool := range tools {
			if tool.list != "" {
				content[tool.list] = text
			}
		}
		im, err := Find(folderWith(t, content))
		if err != nil {
			return
		}
		for _, p := range im.Patterns {
			if p == "" || !utf8.ValidString(p) || strings.ContainsAny(p, "\n\r\x00") {
				t.Errorf("got the pattern %q", p)
			}
		}
	})
}

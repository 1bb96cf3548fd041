//go:build unix

package pasted

import (
	"os"
	"testing"
)

func TestPath(t *testing.T) {
	home := t.TempDir()
	if err := os.Mkdir(home+`/"Heroes"`, 0o700); err != nil {
		t.Fatal(err)
	}
	env := func(name string) string { return map[string]string{"HOME": home, "USER": "ann"}[name] }
	for text, want := range map[string]string{ // "": it is refused
		`"/srv/My Music"`:              "/srv/My Music",
		" '/srv/Ann'\\''s Music' \n":   "/srv/Ann's Music",
		`“~/Music”`:                    "~/Music",
		`~/'My Music'`:                 "~/My Music",
		`/srv/My\ Music\ \(old\)`:      "/srv/My Music (old)",
		`file:///srv/My%20M%C3%BAsica`: "/srv/My Música",
		`"file://localhost/srv/C#"`:    "/srv/C#",
		`$HOME/Music`:                  "~/Music",
		`"${HOME}"/Music`:              "~/Music",
		`/media/$USER/disk`:            "/media/ann/disk",
		`/media/%USER%`:                "/media/ann",
		`~/Ann's and Bob's`:            "~/Ann's and Bob's",
		`~/'90s`:                       "~/'90s",
		`~/"Heroes"`:                   `~/"Heroes"`,
		`~/$5 or  100%`:                "~/$5 or  100%",
		"~/bad\xff":                    "~/bad\xff",
		`Music`:                        "Music",
		`$UNSET/Music`:                 "",
		`~bob/Music`:                   "",
		`smb://nas/music`:              "",
		`file://nas/music`:             "",
	} {
		if got, err := Path(text, env); got != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestJoin(t *testing.T) {
	for text, want := range map[string]Invitation{
		"resonate join desk:7373 AB-CD -dir ~/shared":                     {"desk:7373", "AB-CD", "~/shared"},
		"$ ./resonate join --dir=~/'My Docs' desk AB-CD":                  {"desk", "AB-CD", "~/My Docs"},
		"Run:\n\n  resonate join [::1]:1 AB-CD -dir /a\n\nIt's valid.":    {"[::1]:1", "AB-CD", "/a"},
		"Run:  resonate.exe join 'relay://r:1/x?y' AB CD –dir /a  Thanks": {"relay://r:1/x?y", "AB CD", "/a"},
		"try `resonate join desk:1 \\\n AB-CD` there":                     {"desk:1", "AB-CD", ""},
		"desk:7373 AB-CD":    {"desk:7373", "AB-CD", ""},
		"desk:7373":          {},
		"AB CD EF":           {},
		"resonate join -dir": {},
	} {
		if got, ok := Join(text); got != want || ok != (want != Invitation{}) {
			t.Errorf("%q: got %+v, %v; want %+v", text, got, ok, want)
		}
	}
}

func FuzzJoin(f *testing.F) {
	f.Add(`resonate join a:1 'B' -dir ~/c\ d`)
	f.Fuzz(func(t *testing.T, text string) {
		if got, ok := Join(text); ok && (got.Address == "" || got.Code == "") {
			t.Errorf("%q: got %+v, want an address and a code", text, got)
		}
	})
}

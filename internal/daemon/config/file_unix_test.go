//go:build unix

package config

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"resonate/internal/ui/failure"
)

func TestFlagsOverVariablesOverFile(t *testing.T) {
	s, problems, err := configured("-port 1 -peer flag:1", map[string]string{"RESONATE_PORT": "2", "RESONATE_LISTEN": "::1", "RESONATE_HOLD": ""}, `
port = 3
peer = ["file:1", "file:2"]
listen = "0.0.0.0"
dir = "~/shared"
hold = "5/1%"
`)
	if err != nil || len(problems) > 0 {
		t.Fatal(err, problems)
	}
	want := map[string]string{
		"port": "1, flag 0", "peer": "flag:1, flag 0", "listen": "::1, variable 0", "dir": "/home/u/shared, file 5", "hold": "5/1%, file 6",
		"history-age": "30d, default 0", "keep-owner": "false, default 0",
	}
	for _, one := range s.Describe() {
		got := fmt.Sprintf("%s, %s %d", one.Value, one.From, one.Line)
		if w, ok := want[one.Key]; ok && got != w {
			t.Errorf("%s: got %s, want %s", one.Key, got, w)
		}
		delete(want, one.Key)
	}
	if len(want) > 0 {
		t.Errorf("not notified of: %v", want)
	}
}

func TestProblems(t *testing.T) {
	rows := []struct{ name, text, want string }{
		{"unknown key", "dir = \"/d\"\nprot = 1", "/x.toml:2: prot: unknown key: want one of allow-other, cache-size, conflict, dir, dir-mode, discover,"},
		{"a typo in the name", "history_age = \"7d\"", "/x.toml:1: history_age: unknown key"},
		{"number in quotes", "port = \"7\"", "/x.toml:1: port: want a number, without quotes"},
		{"fraction", "port = 7.5", "/x.toml:1: port: invalid value \"7.5\": want a number from 0 to 65535"},
		{"number out of range", "\n\nport = 70000", "/x.toml:3: port: invalid value \"70000\": want a number from 0 to 65535"},
		{"text without quotes", "listen = 5", "/x.toml:1: listen: want a quoted string"},
		{"number for a time", "history-age = 7", "/x.toml:1: history-age: invalid value \"7\": want a duration such as 90s, 2h30m or 7d"},
		{"session out of range", "session = \"11m\"", "/x.toml:1: session: invalid value \"11m\": want from 5s to 10m, such as 30s"},
		{"switch in quotes", "log-json = \"true\"", "/x.toml:1: log-json: want true or false, without quotes"},
		{"number in a list", "peer = [\"a:1\", 3]", "/x.toml:1: peer: want a list of quoted strings"},
		{"list for a text", "dir = [\"/a\"]", "/x.toml:1: dir: want a quoted string"},
		{"bad address", "peer = [\"a:1\",\n\"2\"]", "/x.toml:1: peer: invalid value \"2\": the host is missing; want HOST:PORT, such as localhost:2"},
		{"relative folder", "dir = \"shared\"", "/x.toml:1: dir: invalid value \"shared\": want an absolute path, or one that starts with ~/"},
		{"somebody's home", "dir = \"~other/x\"", "/x.toml:1: dir: invalid value \"~other/x\""},
		{"no folder", "dir = \"\"", "/x.toml:1: dir: invalid value \"\""},
		{"fresh", "fresh = true", "/x.toml:1: fresh: it would reset the node at every start: give it once, as a flag"},
		{"config", "config = \"other\"", "/x.toml:1: config: unknown key"},
		{"section", "port = 1\n[peer]\na = 1", "/x.toml:2: peer: want a list of quoted strings"},
		{"dotted key", "port = 1\nlog.level = \"debug\"", "/x.toml:2: log: unknown key"},
		{"twice", "port = 1\n\nport = 1", "/x.toml:3: port: it is set twice; fix the line"},
		{"not closed", "dir = \"/d\nport = 1", "/x.toml:1: this is not valid TOML: dir = \"/d; fix the line"},
		{"a word without quotes", "port = 1\r\ndiscover = no\r\n", "/x.toml:2: this is not valid TOML: discover = no; fix the line"},
		{"a list that is not closed", "port = 1\npeer = [\n", "/x.toml:2: this is not valid TOML: peer = [; fix the line"},
		{"a number that is too large", "\nport = 99999999999999999999", "/x.toml:2: port: "},
		{"a key in a section is no setting", "[x]\nport = 1\n[x.y]", "/x.toml:1: x: unknown key"},
		{"a section for a key that is set", "port = 1\n[port]", "/x.toml:2: port: it is set twice"},
		{"deep lists", "\npeer = " + strings.Repeat("[", 1<<19), "/x.toml:2: this is not valid TOML: peer = [[["},
		{"many dots", strings.Repeat("a.", 1<<16) + "a = 1", "/x.toml:1: a: unknown key"},
		{"date", "dir = 2026-01-01", "/x.toml:1: dir: want a quoted string"},
		{"a flag wins, and it is wrong anyway", "keep-owner = 1", "/x.toml:1: keep-owner: want true or false"},
		{"empty", "", ""},
		{"good", "dir = \"/d\" # of this machine\npeer = \"a:1, b:2\"\nhistory-size = 0\nlog-level = \"debug\"", ""},
	}
	for _, row := range rows {
		_, problems, err := configured("-keep-owner", nil, row.text)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, p := range problems {
			got = append(got, p.Error())
		}
		switch {
		case row.want == "" && len(got) > 0, row.want != "" && (len(got) != 1 || !strings.Contains(got[0], row.want)):
			t.Errorf("%s: got %q, want %q", row.name, got, row.want)
		}
		if err := ProblemsError(problems); err != nil && !errors.As(err, new(failure.Usage)) {
			t.Errorf("%s: got %T, want a usage error", row.name, err)
		}
	}
}

func TestAllProblemsAreReported(t *testing.T) {
	_, problems, err := configured("", nil, "nope = 1\nport = \"x\"\ndir = \"/d\"\nhold = \"half\"")
	if err != nil || len(problems) != 3 || problems[0].line != 1 || problems[1].line != 2 || problems[2].line != 4 {
		t.Errorf("got %v, %v, want problems on the lines 1, 2 and 4", problems, err)
	}
}

// Every flag value can be written to a file and read back.
func TestSettingsAreReadBackAsWritten(t *testing.T) {
	given := map[string]string{
		"dir": "/a \"b\"\\c\n\tü\x7f\a\v\\a\\x\u009b\u202e\U000e0001", "port": "0", "listen": "fe80::1", "peer": "a:1,[::1]:2", "hold": "off", "history-age": "1h30m",
		"history-size": "1234567891", "session": "1m30s", "conflict": "latest", "keep-owner": "true", "log-level": "WARN", "log-json": "true",
	}
	s := New()
	s.Flags.VisitAll(func(f *flag.Flag) {
		if text, ok := given[f.Name]; ok {
			if err := f.Value.Set(text); err != nil {
				t.Errorf("%s: %v", f.Name, err)
			}
		}
	})
	shown := Render(Listing{File: "/x.toml", Settings: s.Describe()})
	again, problems, err := configured("", nil, shown)
	if err != nil || len(problems) > 0 {
		t.Fatalf("%v %v in\n%s", err, problems, shown)
	}
	for _, f := range again.Describe() {
		if want := s.Flags.Lookup(f.Key).Value.String(); f.Value != want {
			t.Errorf("%s: got %q, want %q", f.Key, f.Value, want)
		}
	}
	s.Dir = "/\xff"
	if _, err := literal(s.Flags.Lookup("dir")); err == nil {
		t.Error("a name that is not UTF-8 was written")
	}
}

func TestFilesThatOthersCanWriteAreRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "x.toml")
	if err := os.WriteFile(path, []byte("port = 1"), 0o600); err != nil {
		t.Fatal(err)
	}
	f := File{Path: path}
	for mode, wanted := range map[os.FileMode]bool{0o600: true, 0o644: true, 0o664: false, 0o646: false} {
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
		_, problems := f.read()
		if (len(problems) == 0) != wanted {
			t.Errorf("mode %o: got %v, want it taken: %v", mode, problems, wanted)
		}
		if !wanted && !strings.Contains(problems[0].Error(), "chmod go-w "+path) {
			t.Errorf("mode %o: got %v, want the remedy", mode, problems)
		}
	}
	if os.Geteuid() != 0 {
		return // only root can give a file away
	}
	if err := os.Chmod(path, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chown(path, 1234, 0); err != nil {
		t.Fatal(err)
	}
	if _, problems := f.read(); len(problems) != 1 || !strings.Contains(problems[0].Error(), "another user") {
		t.Errorf("a file of another user: got %v, want it refused", problems)
	}
}

// TestConfigurationAsItIsSaved reads a file as editors and shells write it.
func TestConfigurationAsItIsSaved(t *testing.T) {
	for _, row := range []struct{ name, text, want string }{
		{"UTF-8 with a mark", "\xef\xbb\xbfdir = \"/Bü\"\r\n", ""},
		{"UTF-16", "\xff\xfed\x00i\x00r\x00=\x00\"\x00/\x00B\x00\xfc\x00\"\x00\n\x00", ""},
		{"carriage returns", "# mine\rdir = \"/Bü\"\r", ""},
		{"an old code page", "port = 1\ndir = \"/B\xfc\"\n", "/x.toml:2: the line is not valid UTF-8: save the file in UTF-8"},
		{"two encodings", "port = 1\nd\x00i\x00r\x00", "/x.toml:2: the line has a NUL character"},
		{"UTF-16 without a mark", "d\x00i\x00r\x00", "/x.toml:1: the line has a NUL character"},
	} {
		text, problems := File{Path: "/x.toml"}.decode([]byte(row.text))
		s := New()
		if problems == nil {
			problems = s.parse("/x.toml", text, "/home/u")
		}
		switch {
		case row.want == "" && (len(problems) > 0 || s.Flags.Lookup("dir").Value.String() != "/Bü"):
			t.Errorf("%s: got %v, %s", row.name, problems, s.Flags.Lookup("dir").Value)
		case row.want != "" && (len(problems) != 1 || !strings.Contains(problems[0].Error(), row.want)):
			t.Errorf("%s: got %v, want %q", row.name, problems, row.want)
		}
	}
}

func TestConfigsThatClash(t *testing.T) {
	var all []*Settings
	var got []string
	for _, text := range []string{"dir = \"/a\"\nport = 1", "dir = \"/b\"\nport = 0", "port = 0\ndir = \"/a\"", "dir = \"/c\"\n\nport = 1"} {
		s, problems, err := configured("", nil, text)
		if err != nil || len(problems) > 0 {
			t.Fatal(err, problems)
		}
		for _, p := range s.Clashes(all) {
			got = append(got, fmt.Sprintf("%d:%s", p.line, p.Key))
		}
		all = append(all, s)
	}
	if want := "2:dir 3:port"; strings.Join(got, " ") != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

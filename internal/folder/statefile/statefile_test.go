package statefile

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the list in docs/formats/state.md")

func TestDocsListTheDeclarations(t *testing.T) {
	const page, head = "../../../docs/formats/state.md", "| in | refused | rebuilt |\n|---|---|---|\n"
	want := head
	for _, dir := range []Dir{InNode, InDevice, InRounds, InMachine, InStates, InFolder} {
		names := map[bool][]string{}
		for _, f := range All {
			if mark := map[Writing]string{Replaced: "¹", Overwritten: "²"}[f.Writing]; f.Dir == dir {
				names[f.Remedy != ""] = append(names[f.Remedy != ""], "`"+f.Name+"`"+mark)
			}
		}
		list := func(refused bool) string { return strings.Join(slices.Sorted(slices.Values(names[refused])), ", ") }
		want += fmt.Sprintf("| `%s` | %s | %s |\n", dir, list(true), list(false))
	}
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	got := regexp.MustCompile(regexp.QuoteMeta(head) + `(\|.*\n)*`).FindString(string(text))
	if *update && got != "" {
		err = os.WriteFile(page, []byte(strings.Replace(string(text), got, want, 1)), 0o644)
	} else if got != want {
		t.Errorf("got the list\n%swant this one, which -update writes:\n%s", got, want)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestEachNameIsDeclaredOnce(t *testing.T) {
	for i, f := range All {
		if slices.ContainsFunc(All[:i], func(other *File) bool { return other.Dir == f.Dir && other.Name == f.Name }) {
			t.Errorf("%s is declared twice", f.Name)
		}
	}
}

// FuzzScan writes two paths on a line, between any text and a line that was cut short.
func FuzzScan(f *testing.F) {
	f.Add("", "a", "d/b", uint(0))
	f.Add("\"a\" \"b\"c\" \"d\"\n\xff", "a \"b\"\r\n", "\xff\\ \u2028%s", uint(30))
	f.Add("\"a\" \"b\"", "", "", uint(4))
	state, file := f.TempDir(), File{Name: "list", Writing: Overwritten, Format: "%q %q\n"}
	f.Fuzz(func(t *testing.T, before, a, b string, cut uint) {
		read := func(text string) (got [][2]string) {
			if err := file.Write(state, []byte(text)); err != nil {
				t.Fatal(err)
			}
			var from, to string
			if err := file.Scan(state, func() { got = append(got, [2]string{from, to}) }, &from, &to); err != nil {
				t.Fatal(err)
			}
			return got
		}
		line := string(file.AppendLine(nil, a, b))
		want := append(read(before+"\n"), [2]string{a, b})
		got := read(before + "\n" + line + line[:cut%uint(len(strings.TrimSpace(line)))])
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestMissingEmptyAndUnreadableDiffer(t *testing.T) {
	state := t.TempDir()
	if data, err := Pinned.Read(state); data != nil || err != nil {
		t.Errorf("a missing file: got %q and %v, want nil twice", data, err)
	}
	if err := Pinned.Write(state, nil); err != nil {
		t.Fatal(err)
	}
	if data, err := Pinned.Read(state); data == nil || err != nil {
		t.Errorf("an empty file: got %#v and %v, want an empty slice", data, err)
	}
	if err := os.Mkdir(Lost.Path(state), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := Lost.Scan(state, func() { t.Error("got a line, want none") }); err == nil {
		t.Error("a directory: got nil, want an error")
	}
}

func TestChecksumComesFirst(t *testing.T) {
	state := t.TempDir()
	if err := Lifetimes.Write(state, []byte("123456789")); err != nil {
		t.Fatal(err)
	}
	const want = "\xcb\xf4\x39\x26123456789"
	if data, ok := Lifetimes.Checked(state); !ok || string(data) != want[4:] || Lifetimes.Text(state) != want {
		t.Errorf("got %q, %t from %q, want the data from %q", data, ok, Lifetimes.Text(state), want)
	}
	if err := os.Truncate(Lifetimes.Path(state), 8); err != nil {
		t.Fatal(err)
	}
	if data, ok := Lifetimes.Checked(state); ok {
		t.Errorf("a cut file: got %q, want nothing", data)
	}
}

func TestWriteCreatesOnlyASubdirectory(t *testing.T) {
	state, file := t.TempDir(), Puts.For("a")
	if err := file.Write(state, nil); err != nil || len(Puts.List(state)) != 1 {
		t.Errorf("got %v and the files %v, want one", err, Puts.List(state))
	}
	if err := file.Write(filepath.Join(state, "gone"), nil); err == nil {
		t.Error("a write has brought back a state directory")
	}
}

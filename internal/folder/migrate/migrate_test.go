package migrate

import (
	"bytes"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"resonate/internal/folder/index"
	"resonate/internal/folder/statefile"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

func must(t testing.TB, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}

// oldNode returns a node with some files in its state and some directories in its folder, and its index.
func oldNode(t testing.TB, files map[string]string, dirs ...string) (Node, *index.Index) {
	n, top := Node{State: t.TempDir(), Allowed: safefs.Valid}, t.TempDir()
	for name, text := range files {
		must(t, os.WriteFile(filepath.Join(n.State, name), []byte(text), 0o600))
	}
	for _, dir := range dirs {
		must(t, os.MkdirAll(filepath.Join(top, dir), 0o700))
	}
	root, err := safefs.Open(top)
	must(t, err)
	n.Root = root
	x, err := index.Open(filepath.Join(t.TempDir(), "index.db"))
	must(t, err)
	t.Cleanup(func() { x.Close(); root.Close() })
	must(t, x.Commit(nil, &index.Meta{Node: merkle.NodeID{1}, Reserved: 100}))
	return n, x
}

func apply(n Node, x *index.Index, portable bool) error {
	p, err := New(n)
	if err != nil {
		return err
	}
	return p.Apply(x, portable)
}

func filesOf(t *testing.T, n Node) map[string]string {
	entries, err := os.ReadDir(n.State)
	must(t, err)
	files := make(map[string]string)
	for _, e := range entries {
		text, err := os.ReadFile(filepath.Join(n.State, e.Name()))
		must(t, err)
		files[e.Name()] = string(text)
	}
	return files
}

func TestFilesAreConverted(t *testing.T) {
	type files = map[string]string
	for name, row := range map[string]struct{ old, want files }{
		"flags": {
			files{"flags.toml": "# a comment\n\ndir = \"/a\"\nmode = \"receive\"\nport = 6\n"}, files{"settings.toml": "mode = \"receive\"\n"},
		},
		"flags without rules":   {files{"flags.toml": "dir = \"/a\"\n"}, files{}},
		"flags beside settings": {files{"flags.toml": "mode = \"send\"\n", "settings.toml": ""}, files{"settings.toml": ""}},
		"origins":               {files{"origins": "a b\n"}, files{}},
		"exposed paths":         {files{"ignored-paths": "a\n", "git-exposed": "b\n"}, files{"ignored-paths": "a\nb\n"}},
		"a selection of 0.7": {
			files{"selection": "free \"a\"\nsync \"\"\nunselect \"a\"\nskip \"a\"\nselect \"a/b\"\nsync \"a/b\"\nfree \"a\"\n"},
			files{"selection": "free \"a\"\nsync \"\"\nunselect \"a\"\nselect \"a/b\"\nfree \"a\"\n"},
		},
		"0.4 has ignored a directory": {
			files{"selection": "unselect \"a\"\nskip \"a\"\nfree \"a\"\n"}, files{"selection": "unselect \"a\"\nfree \"a\"\nsync \"\"\nfree \"a\"\n"},
		},
		"0.4 has yet to free what is beside the choice": {
			files{"selection": "unselect \"\"\nselect \"a/b\"\n"},
			files{"selection": "unselect \"\"\nselect \"a/b\"\nsync \"\"\nfree \"a/c\"\n"},
		},
		"an invalid selection": {files{"selection": "sync \"\"\nskip a\n"}, files{"selection": "sync \"\"\nskip a\n"}},
	} {
		n, x := oldNode(t, row.old, "a/b", "a/c")
		p, err := New(n)
		must(t, err)
		for file, want := range row.want {
			if got, err := p.ReadFile(file); string(got) != want || err != nil {
				t.Errorf("%s: a reader gets %q, %v; want %q", name, got, err, want)
			}
		}
		if got := filesOf(t, n); !maps.Equal(got, row.old) {
			t.Errorf("%s: a reader has left %q", name, got)
		}
		for range 2 {
			must(t, apply(n, x, false))
			if got := filesOf(t, n); !maps.Equal(got, row.want) {
				t.Errorf("%s: got %q, want %q", name, got, row.want)
			}
		}
	}
}

func TestHoldsGetReasons(t *testing.T) {
	burst, oldCopy := index.Hold{Reason: index.HeldBurst}, index.Hold{Reason: index.HeldOldCopy}
	for name, row := range map[string]struct {
		rec           index.Record
		before, after index.MismatchKind
		want          index.Hold
	}{
		"none":             {index.Record{Suspect: true}, index.OldFolder, index.OldFolder, index.Hold{}},
		"a burst":          {index.Record{Held: true}, 0, 0, burst},
		"a guess":          {index.Record{Held: true}, guessedRecreated, 0, oldCopy},
		"only a guess":     {index.Record{Ignored: true}, guessedOldFiles, 0, index.Hold{}},
		"an outdated file": {index.Record{Held: true, Suspect: true}, index.OldFolder, index.OldFolder, index.Hold{Reason: index.HeldOldCopy, Reverting: true}},
		"it has a reason":  {index.Record{Held: true, Hold: burst}, index.OldState, index.OldState, burst},
	} {
		for _, portable := range []bool{false, true} {
			n, x := oldNode(t, nil)
			must(t, x.Commit([]index.Change{{Path: "f", Record: &row.rec}}, &index.Meta{Mismatch: index.Mismatch{Kind: row.before}}))
			var read, stored index.Hold
			meta, err := Load(x, func(_ string, rec index.Record) error { read = rec.Hold; return nil })
			must(t, errors.Join(err, apply(n, x, portable)))
			must(t, x.Load(func(_ string, rec index.Record) error { stored = rec.Hold; return nil }))
			if read != row.want || stored != row.want {
				t.Errorf("%s: a reader gets %+v, and the index has %+v; want %+v", name, read, stored, row.want)
			}
			if meta.Mismatch.Kind != row.after || x.Meta().Mismatch.Kind != row.after {
				t.Errorf("%s: a reader gets %+v, and the index has %+v; want the kind %d", name, meta.Mismatch, x.Meta().Mismatch, row.after)
			}
			if x.Meta().IsCurrent() == portable {
				t.Errorf("%s: portable is %v, and the format %d", name, portable, x.Meta().Format)
			}
		}
	}
}

func TestRenamesAreImportedOnce(t *testing.T) {
	n, x := oldNode(t, map[string]string{"renamed": "\"a\" \"b\"\n\"b\" \"a\"\n\"a\" \"b\"\n\"cut"})
	writes := 0
	n.Root.SetFault(func(l safefs.Label) error {
		if l == "migrate.renames" {
			if writes++; writes == 2 { // the notes are committed, and the log is still there
				return fs.ErrInvalid
			}
		}
		return nil
	})
	if err := apply(n, x, false); !errors.Is(err, fs.ErrInvalid) {
		t.Fatalf("got %v, want the fault", err)
	}
	must(t, apply(n, x, false))
	var stamps []merkle.Stamp
	must(t, x.Load(func(path string, rec index.Record) error {
		stamps = append(stamps, reconcile.ParseNote(path, rec.Entry).By.Stamp)
		return nil
	}))
	if slices.Sort(stamps); !slices.Equal(stamps, []merkle.Stamp{101, 102, 103}) || x.Meta().Reserved != 103 {
		t.Errorf("the notes have the stamps %v, and %d is reserved; want 101 to 103", stamps, x.Meta().Reserved)
	}
}

// FuzzSelection checks that a converted selection is not converted again.
func FuzzSelection(f *testing.F) {
	f.Add([]byte("unselect \"\"\nselect \"a/b\\n\"\nskip \"\"\nsync \"a\"\nfree \"c\""))
	f.Add([]byte("sync \"\"\nsync \"\"\nfree \"../x\"\n"))
	n, _ := oldNode(f, nil, "a/b", "a/c")
	convert := func(t *testing.T, text []byte) []byte {
		must(t, os.WriteFile(filepath.Join(n.State, statefile.Selection.Name), text, 0o600))
		p, err := New(n)
		must(t, err)
		text, err = p.ReadFile(statefile.Selection.Name)
		must(t, err)
		return text
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		once := convert(t, text)
		if twice := convert(t, once); !bytes.Equal(once, twice) {
			t.Errorf("%q becomes %q, and then %q", text, once, twice)
		}
	})
}

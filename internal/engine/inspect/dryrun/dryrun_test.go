package dryrun

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"resonate/internal/reconcile"
	"resonate/merkle"
)

// synced is the version that both folders had after their last pass.
var synced = version(nil, file("1\n2\n3\n4\n5\n"), 1, 1)

func file(text string) *merkle.Attributes {
	return &merkle.Attributes{Kind: merkle.File, Mode: 0o644, Size: int64(len(text)), Content: hashOf([]byte(text))}
}

func version(old *merkle.Entry, a *merkle.Attributes, node byte, stamp merkle.Stamp) *merkle.Entry {
	return reconcile.Publish(old, a, reconcile.Author{Node: merkle.NodeID{node}, Stamp: stamp})
}

func unchanged(path string) Item {
	return Item{Path: path, Entry: synced, Found: &synced.Attributes, Synced: synced.Version.Vector}
}

// edited returns the item of a text that a node has changed.
func edited(path string, node byte, text string) Item {
	it := unchanged(path)
	it.Edited, it.Found, it.Bases = true, file(text), []*merkle.Entry{synced}
	it.Entry = version(synced, it.Found, node, 2)
	it.Text = func(e *merkle.Entry) []byte {
		if e.Content == synced.Content {
			return []byte("1\n2\n3\n4\n5\n")
		}
		return []byte(text)
	}
	return it
}

func deleted(path string, node byte) Item {
	return Item{Path: path, Entry: version(synced, nil, node, 2), Synced: synced.Version.Vector, Edited: true}
}

func created(path string, node byte, a *merkle.Attributes) Item {
	return Item{Path: path, Entry: version(nil, a, node, 2), Found: a, Edited: true}
}

func held(it Item, h Hold) Item {
	it.Entry, it.Held, it.Bases = synced, h, nil
	return it
}

func listingOf(h Header, node byte, items ...Item) Listing {
	h.Node = cmp.Or(h.Node, new(Node))
	h.Node.ID, h.Node.Stamp = merkle.NodeID{node}, 2
	return Listing{Header: h, Items: func(yield func(Item, error) bool) {
		for _, it := range items {
			if !yield(it, nil) {
				return
			}
		}
	}}
}

// listing returns new files at the paths.
func listing(h Header, paths ...string) Listing {
	var items []Item
	for _, path := range paths {
		items = append(items, created(path, 1, file("x")))
	}
	return listingOf(h, 1, items...)
}

func received(t *testing.T, text string) Listing {
	l, err := Read(io.NopCloser(strings.NewReader(text)))
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func changes(here, there Listing) (list []string, err error) {
	err = Compare(here, there, func(c Change) error {
		list = append(list, strings.TrimSpace(string(c.Action)+" "+c.Path+" "+c.Side))
		return nil
	})
	return list, err
}

func sent(t testing.TB, l Listing) string {
	var b bytes.Buffer
	if err := Write(&b, func() (Listing, error) { return l, nil }); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestCompare(t *testing.T) {
	dir := &merkle.Attributes{Kind: merkle.Dir, Mode: 0o755}
	oldDir := version(nil, dir, 1, 1)
	rules := created(".resonateignore", 2, file("f\n"))
	rules.Rules = []byte("f\n")
	refused := Item{Path: "f", Entry: synced, Refused: true}
	executable := edited("f", 2, "1\n2\n3\n4\n5\n")
	executable.Found.Mode = 0o755
	executable.Entry = version(synced, executable.Found, 2, 2)
	gone := deleted("f", 1).Entry
	madeAgain := created("f", 1, &synced.Attributes)
	madeAgain.Entry, madeAgain.Synced = version(gone, madeAgain.Found, 1, 3), gone.Version.Vector
	unlisted := created("d", 2, dir)
	unlisted.Problem = "permission denied"
	seen := Vector(synced.Version.Vector.With(merkle.NodeID{2}, 5))
	large := strings.Repeat("line\n", maxLineTexts/5+1)
	for name, row := range map[string]struct {
		here, there []Item
		remote      Header
		want        string
	}{
		"same":     {[]Item{unchanged("f")}, []Item{unchanged("f")}, Header{}, "same f"},
		"edited":   {[]Item{edited("f", 1, "a")}, []Item{unchanged("f")}, Header{}, "send f"},
		"deleted":  {[]Item{unchanged("f")}, []Item{deleted("f", 2)}, Header{}, "delete here f"},
		"both new": {[]Item{created("f", 1, file("a"))}, []Item{created("f", 2, file("b"))}, Header{}, "conflict f"},
		"merge": {
			[]Item{edited("f", 1, "a\n2\n3\n4\n5\n")}, []Item{edited("f", 2, "1\n2\n3\n4\nb\n")}, Header{}, "merge f",
		},
		"one side has both edits": {
			[]Item{edited("f", 1, "a\n2\n3\n4\nb\n")}, []Item{edited("f", 2, "1\n2\n3\n4\nb\n")}, Header{}, "send f",
		},
		"an edit meets a change of the mode": {
			[]Item{edited("f", 1, "a")}, []Item{executable}, Header{}, "unknown f",
		},
		"the same line": {
			[]Item{edited("f", 1, "a\n2\n3\n4\n5\n")}, []Item{edited("f", 2, "b\n2\n3\n4\n5\n")}, Header{}, "conflict f",
		},
		"a text that is too large to list": {
			[]Item{edited("f", 1, "a\n2\n3\n4\n5\n")}, []Item{edited("f", 2, large)}, Header{}, "unknown f",
		},
		"a receive-only peer loses its edit": {
			[]Item{deleted("f", 1)}, []Item{held(edited("f", 2, "b"), HeldLocal)}, Header{Mode: "receive"}, "delete there f, overwrite f there",
		},
		"a send-only peer": {[]Item{edited("f", 1, "a")}, []Item{unchanged("f")}, Header{Mode: "send"}, "differs f there"},
		"a burst":          {[]Item{edited("f", 1, "a")}, []Item{held(deleted("f", 2), HeldBurst)}, Header{}, "held f there"},
		"an old copy":      {[]Item{unchanged("f")}, []Item{held(deleted("f", 2), HeldUndo)}, Header{}, "send f"},
		"deleted long ago": {[]Item{unchanged("f")}, nil, Header{Node: &Node{Seen: seen, Horizon: seen}}, "delete here f"},
		"ignored there":    {[]Item{created("f", 1, file("a"))}, nil, Header{Node: &Node{Patterns: []byte("f")}}, ""},
		"a refused name":   {[]Item{edited("f", 1, "a")}, []Item{refused}, Header{}, "refused f there"},
		"names that clash": {
			[]Item{created("F", 1, file("a")), unchanged("f")}, []Item{unchanged("f")}, Header{Node: &Node{Folds: true}}, "same f, refused F there",
		},
		"only an empty directory is named": {
			[]Item{created("d", 1, dir), created("d/f", 1, file("a")), created("e", 1, dir)}, nil, Header{}, "send d/f, send e",
		},
		"a new file in a deleted directory": {
			[]Item{{Path: "d", Entry: oldDir, Found: dir}, created("d/.DS_Store", 1, file("a")), unchanged("d/f")},
			[]Item{{Path: "d", Entry: version(oldDir, nil, 2, 2)}, deleted("d/f", 2)}, Header{},
			"unknown d, unknown d/.DS_Store, delete here d/f",
		},
		"a file replaces a directory with local work": {
			[]Item{{Path: "d", Entry: version(oldDir, file("a"), 1, 2), Found: file("a")}, deleted("d/f", 1)},
			[]Item{{Path: "d", Entry: oldDir, Found: dir}, held(edited("d/f", 2, "b"), HeldLocal)},
			Header{Mode: "receive"}, "unknown d, unknown d/f",
		},
		"a version arrives for a file that a held directory has replaced": {
			[]Item{deleted("d", 1)},
			[]Item{
				{Path: "d", Entry: version(synced, file("a"), 2, 2), Found: dir, Edited: true, Held: HeldLocal},
				{Path: "d/f", Found: file("b"), Edited: true, Held: HeldLocal},
			},
			Header{Mode: "receive"}, "unknown d, unknown d/f",
		},
		"a held deletion meets a file that was deleted and is made again": {
			[]Item{madeAgain}, []Item{held(deleted("f", 2), HeldLocal)}, Header{Mode: "receive"}, "unknown f",
		},
		"a held file has the name of one that the peer deletes late": {
			[]Item{unchanged("f")}, []Item{{Path: "f", Found: file("b"), Edited: true, Held: HeldLocal}},
			Header{Mode: "receive", Node: &Node{Seen: seen, Horizon: seen}}, "unknown f",
		},
		"a file replaces a directory whose synced content is on neither disk": {
			[]Item{
				{Path: "d", Entry: version(oldDir, file("a"), 1, 2), Found: file("a")},
				{Path: "d/f", Entry: synced, Ignored: true, Lacking: true},
			},
			[]Item{{Path: "d", Entry: oldDir, Found: dir}, held(deleted("d/f", 2), HeldLocal)},
			Header{Mode: "receive"}, "unknown d, held d/f there",
		},
		"a file may be renamed over a held one": {
			[]Item{deleted("f", 1), edited("g", 1, "a")}, []Item{unchanged("f"), held(edited("g", 2, "b"), HeldBurst)},
			Header{}, "unknown f, held g there",
		},
		"changes that are still to be recovered": {
			[]Item{created("d", 1, dir), created("d/f", 1, file("a")), created("g", 1, file("a"))}, nil,
			Header{Node: &Node{Unfinished: [][]byte{[]byte("d")}}}, "unknown d, unknown d/f, send g",
		},
		"an old copy whose version the peer lacks": {
			nil, []Item{held(deleted("f", 2), HeldUndo)}, Header{}, "unknown f",
		},
		"a deleted directory": {
			[]Item{{Path: "d", Entry: oldDir, Found: dir}, unchanged("d/f")},
			[]Item{{Path: "d", Entry: version(oldDir, nil, 2, 2)}, deleted("d/f", 2)}, Header{}, "delete here d/f",
		},
		"new rules": {
			[]Item{created("f", 1, file("a")), created("g", 1, file("a"))}, []Item{rules}, Header{},
			"receive .resonateignore, unknown f, send g",
		},
		"an unreadable directory": {
			[]Item{created("d", 1, dir), created("d/f", 1, file("a")), created("g", 1, file("a"))}, []Item{unlisted}, Header{},
			"unreadable d there, blocked d/f there, send g",
		},
	} {
		got, err := changes(listingOf(Header{}, 1, row.here...), received(t, sent(t, listingOf(row.remote, 2, row.there...))))
		if err != nil || strings.Join(got, ", ") != row.want {
			t.Errorf("%s: got %q, %v, want %q", name, got, err, row.want)
		}
	}
	if _, err := changes(listing(Header{Folder: "1"}), listing(Header{Folder: "2"})); !errors.Is(err, ErrOtherFolder) {
		t.Errorf("two shared folders: got %v, want %v", err, ErrOtherFolder)
	}
}

func TestListingOfAnOldReleaseIsRefused(t *testing.T) {
	old := `{"listing":{"name":"b"}}` + "\n" + `{"end":true}` + "\n"
	if _, err := Read(io.NopCloser(strings.NewReader(old))); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("got %v, want errors.ErrUnsupported", err)
	}
}

// A list that breaks off must not pass for that of a folder with fewer files.
func TestIncompleteListing(t *testing.T) {
	whole := sent(t, listing(Header{}, "a", "b"))
	for name, text := range map[string]string{
		"cut":      strings.TrimSuffix(whole, `{"end":true}`+"\n"),
		"unsorted": sent(t, listing(Header{}, "b", "a")),
		"error":    strings.Replace(whole, `"end":true`, `"error":"disk failed"`, 1),
	} {
		there, err := Read(io.NopCloser(strings.NewReader(text)))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := changes(Empty(""), there); err == nil {
			t.Errorf("%s: got %q, want an error", name, got)
		}
	}
}

func TestListingFollowsLoginOutput(t *testing.T) {
	whole := sent(t, listing(Header{}, "a", "b"))
	for _, row := range []struct {
		name, text string
		ok         bool
	}{
		{"before the header", "Welcome\n\n" + whole, true},
		{"too much", strings.Repeat("\n", maxSkipped+1) + whole, false},
		{"after the header", strings.Replace(whole, "\n", "\nWelcome\n", 1), false},
	} {
		there, err := Read(io.NopCloser(strings.NewReader(row.text)))
		if err == nil {
			_, err = changes(Empty(""), there)
		}
		if (err == nil) != row.ok {
			t.Errorf("%s: got the error %v, want success: %v", row.name, err, row.ok)
		}
	}
}

func TestSlowAndSilentSenders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := io.Pipe()
		if _, err := Read(r); err == nil || !strings.Contains(err.Error(), "no answer") {
			t.Errorf("silent: got %v, want no answer", err)
		}
		r, w := io.Pipe()
		go Write(w, func() (Listing, error) {
			time.Sleep(10 * silenceTime)
			return Empty("slow"), nil
		})
		if l, err := Read(r); err != nil || l.Name != "slow" {
			t.Errorf("slow: got %q, %v, want its header", l.Name, err)
		}
		r.Close()
	})
}

func FuzzRead(f *testing.F) {
	f.Add(sent(f, listing(Header{Name: "a"}, "a", "a/b")))
	f.Add(sent(f, listingOf(Header{}, 2, edited("a", 2, "b"), held(deleted("b", 2), HeldUndo))))
	f.Add("Welcome\n")
	f.Fuzz(func(t *testing.T, text string) {
		if there, err := Read(io.NopCloser(strings.NewReader(text))); err == nil {
			_, _ = changes(listingOf(Header{}, 1, edited("a", 1, "a"), unchanged("b")), there)
		}
	})
}

package survey

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"resonate/merkle"
)

// version returns a vector that has seen these stamps of two nodes.
func version(here, there merkle.Stamp) []byte {
	var v merkle.Vector
	for i, s := range []merkle.Stamp{here, there} {
		if s > 0 {
			v = v.With(merkle.NodeID{byte(i + 1)}, s)
		}
	}
	return merkle.EncodeVector(v)
}

func file(content string, version []byte, edited bool) Item {
	return Item{Kind: kindFile, Mode: "0644", Size: int64(len(content)), Content: content, Version: version, Edited: edited}
}

func TestDecide(t *testing.T) {
	synced := file("a", version(1, 0), false)
	executable := file("a", version(1, 0), true)
	executable.Mode = "0755"
	deleted := Item{Kind: kindDeleted, Version: version(1, 0), Edited: true}
	mirror := map[Action]Action{Send: Receive, DeleteThere: DeleteHere, Same: Same, Conflict: Conflict}
	for name, row := range map[string]struct {
		here, there Item
		want        Action
	}{
		"synced":                   {synced, synced, Same},
		"new":                      {file("a", nil, true), Item{}, Send},
		"published but never sent": {synced, Item{}, Send},
		"new and equal":            {file("a", nil, true), file("a", nil, true), Same},
		"new and different":        {file("a", nil, true), file("b", nil, true), Conflict},
		"edited":                   {file("b", version(1, 0), true), synced, Send},
		"newer version":            {file("b", version(2, 0), false), synced, Send},
		"mode":                     {executable, synced, Send},
		"edited on an old version": {file("b", version(1, 0), true), file("c", version(1, 1), false), Conflict},
		"deleted":                  {deleted, synced, DeleteThere},
		"deleted on both sides":    {deleted, deleted, ""},
		"an edit beats a deletion": {file("b", version(1, 0), true), deleted, Send},
		"a directory":              {Item{Kind: kindDir, Edited: true}, Item{}, ""},
		"a directory and a file":   {Item{Kind: kindDir, Edited: true}, file("a", nil, true), Conflict},
	} {
		if got := decide(&row.here, &row.there); got != row.want {
			t.Errorf("%s: got %q, want %q", name, got, row.want)
		}
		if got := decide(&row.there, &row.here); got != mirror[row.want] {
			t.Errorf("%s, from the other side: got %q, want %q", name, got, mirror[row.want])
		}
	}
}

// listing returns new files at the paths.
func listing(h Header, paths ...string) Listing {
	return Listing{Header: h, Items: func(yield func(Item, error) bool) {
		for _, path := range paths {
			it := file("x", nil, true)
			if it.Path = path; !yield(it, nil) {
				return
			}
		}
	}}
}

func changes(here, there Listing) (list []string, err error) {
	err = Compare(here, there, func(c Change) error {
		list = append(list, string(c.Action)+" "+c.Path)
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
	for mode, want := range map[string][]string{
		"both":    {"send a/b", "same a.b", "receive c\xff", "send z"},
		"send":    {"same a.b", "receive c\xff"},
		"receive": {"send a/b", "same a.b", "send z"},
	} {
		there, err := Read(io.NopCloser(strings.NewReader(sent(t, listing(Header{Mode: mode}, "a.b", "c\xff", "ignored")))))
		if err != nil {
			t.Fatal(err)
		}
		here := listing(Header{}, "a/b", "a.b", "z")
		here.Ignores = func(path string) bool { return path == "ignored" }
		if got, err := changes(here, there); err != nil || !slices.Equal(got, want) {
			t.Errorf("with a peer in mode %s: got %q, %v, want %q", mode, got, err, want)
		}
	}
	if _, err := changes(listing(Header{Folder: "1"}), listing(Header{Folder: "2"})); !errors.Is(err, ErrOtherFolder) {
		t.Errorf("two shared folders: got %v, want %v", err, ErrOtherFolder)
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
	f.Add("Welcome\n")
	f.Fuzz(func(t *testing.T, text string) {
		if there, err := Read(io.NopCloser(strings.NewReader(text))); err == nil {
			_, _ = changes(listing(Header{}, "a"), there)
		}
	})
}

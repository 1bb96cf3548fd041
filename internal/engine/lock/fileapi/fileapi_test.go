package fileapi

import (
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"resonate/internal/control"
	"resonate/internal/engine/disk/tempfiles"
	"resonate/internal/engine/peers/barriers"
	"resonate/internal/folder"
	"resonate/internal/test/fixture"
	"resonate/merkle"
)

// A fakeHost has the path "busy", which is not readable at first. It fetches files without a record, and learns of
// "announced" when it asks its peers.
type fakeHost struct {
	Host
	f      *fixture.Fixture
	waited bool
}

func (*fakeHost) Describe(*merkle.Entry) *control.FileVersion { return new(control.FileVersion) }
func (*fakeHost) IgnoreRule(string) string                    { return "" }

func (h *fakeHost) AskPeers() *barriers.Barrier {
	h.f.Catalog.PutEntry("announced", fixture.File("announced", merkle.NodeID{1}, 1))
	return nil
}

func (h *fakeHost) Readable(path string) error {
	if path == "busy" && !h.waited {
		h.waited = true
		return LaterError{"it is about to change"}
	}
	return nil
}

func (h *fakeHost) Open(path string, _ *merkle.Entry) (*os.File, error) {
	if h.f.Catalog.Record(path) == nil {
		return nil, ErrNotHere
	}
	return os.Open(h.f.Path(path))
}

func (h *fakeHost) Fetch(path string, _ *merkle.Entry, done func(string, error)) error {
	temp := h.f.Folder.TempName()
	err := os.WriteFile(h.f.Path(temp), []byte(path), 0o600)
	h.f.Loop.TryPost(func() { done(temp, err) })
	return nil
}

func newServer(f *fixture.Fixture) *Server {
	return New(Config{Folder: f.Folder, Catalog: f.Catalog, Loop: f.Loop, Temps: tempfiles.New(f.Folder, f.History, f.Loop, nil), Host: &fakeHost{f: f}, Log: f.Log})
}

func wantNoTemps(t *testing.T, f *fixture.Fixture) {
	t.Helper()
	if left, err := f.Folder.Root.ReadDir(folder.TmpDir); err != nil || len(left) > 0 {
		t.Errorf("temporary files: %v, %v; want none", left, err)
	}
}

func TestOpenReturnsTheSyncedFileAndFetchesItIfNeeded(t *testing.T) {
	f := fixture.New(t)
	s := newServer(f)
	f.Sync("plain", "plain")
	f.Sync("busy", "busy")
	f.Catalog.PutEntry("d/remote", fixture.File("d/remote", merkle.NodeID{1}, 1))
	for _, path := range []string{"plain", "busy", "d/remote", "announced"} {
		file, err := s.Open(t.Context(), path)
		if err != nil {
			t.Fatalf("open %s: %v", path, err)
		}
		if got, err := io.ReadAll(file.Content); err != nil || string(got) != path {
			t.Errorf("%s has %q, %v", path, got, err)
		}
		file.Content.Close()
	}
	for path, want := range map[string]error{
		"missing": control.ErrNoFile, "d": control.ErrNotAFile, "": control.ErrBadArgument, folder.GenerationPath: control.ErrBadArgument,
	} {
		if _, err := s.Open(t.Context(), path); !errors.Is(err, want) {
			t.Errorf("open %q: got %v, want %v", path, err, want)
		}
	}
	wantNoTemps(t, f)
}

func TestUploadIsRememberedUntilItIsAnswered(t *testing.T) {
	f := fixture.New(t)
	s := newServer(f)
	content, err := s.Receive(t.Context(), strings.NewReader("uploaded"))
	if err != nil {
		t.Fatal(err)
	}
	unanswered := func() (found []string) {
		s.Unanswered(func(path, content string) { found = append(found, path, content) })
		return found
	}
	answered := s.note(&Change{Path: "a \"name\"", File: content})
	if got, want := unanswered(), []string{"a \"name\"", fixture.File("uploaded", merkle.NodeID{}, 0).Content.String()}; !slices.Equal(got, want) {
		t.Errorf("before the answer: got %q, want %q", got, want)
	}
	if answered(); unanswered() != nil || !s.EverUsed() {
		t.Errorf("after the answer: got %q, and EverUsed = %v", unanswered(), s.EverUsed())
	}
	content.Discard()
	wantNoTemps(t, f)
}

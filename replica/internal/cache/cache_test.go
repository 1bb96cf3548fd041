package cache

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"resonate/index"
	"resonate/merkle"
	"resonate/replica/internal/fixture"
	"resonate/replica/internal/fixture/fakepeer"
	"resonate/replica/internal/history"
	"resonate/replica/internal/pins"
	"resonate/transfer"
)

// A fakeHost evicts a file by dropping its record.
type fakeHost struct {
	*fixture.Fixture
	flushErr error
	evicted  []string
}

func (*fakeHost) FetchPinned(string)                  {}
func (*fakeHost) Downloading() (int64, int64)         { return 0, 0 }
func (*fakeHost) MayEvict(string, *merkle.Entry) bool { return true }
func (h *fakeHost) Flush() error                      { return h.flushErr }

func (h *fakeHost) TempName() string { return "temp" }

func (h *fakeHost) Evict(path, _ string) error {
	h.evicted = append(h.evicted, path)
	h.Catalog.SetRecord(path, nil)
	return nil
}

// The cache has room for two and a half of the files a, b and c. The oldest is a, but it has just been used.
func TestEviction(t *testing.T) {
	files := fakepeer.Files{"a": strings.Repeat("a", 100), "b": strings.Repeat("b", 100), "c": strings.Repeat("c", 100)}
	for _, row := range []struct {
		name     string
		atPeer   fakepeer.Files
		flushErr error
		want     []string
	}{
		{"the least recently used file goes", files, nil, []string{"b"}},
		{"the peer has another content", fakepeer.Files{"b": "other"}, nil, nil},
		{"the log cannot be flushed", files, errors.New("I/O error"), nil},
	} {
		t.Run(row.name, func(t *testing.T) {
			f := fixture.New(t)
			for i, path := range []string{"a", "b", "c"} {
				f.Sync(path, files[path])
				f.Catalog.Record(path).CTime = int64(i + 1)
			}
			host := &fakeHost{Fixture: f, flushErr: row.flushErr}
			c := newCache(t, host, 250)
			fakepeer.Add(c.Sessions, "keeper", row.atPeer)
			c.Used("a")
			f.EachTurn(c.Tend)
			f.Until(func() bool { return c.Stalled() || len(host.evicted) > 0 })
			f.Do(func() {
				if !slices.Equal(host.evicted, row.want) {
					t.Errorf("evicted %q, want %q", host.evicted, row.want)
				}
			})
		})
	}
}

func TestLazyPeerIsNoKeeper(t *testing.T) {
	c := newCache(t, &fakeHost{Fixture: fixture.New(t)}, 1)
	keeper, lazy := fakepeer.Add(c.Sessions, "keeper", nil), fakepeer.Add(c.Sessions, "lazy", nil)
	c.Sessions.LazyMembers()[lazy.ID] = true
	if got := c.Keepers(); len(got) != 1 || got[0] != keeper {
		t.Errorf("got %d keepers, want only the peer that is not lazy", len(got))
	}
}

func newCache(t *testing.T, h *fakeHost, size int64) *Cache {
	t.Helper()
	pinned, pinsErr := pins.Load(h.Folder.State, h.Log)
	intents, _, err := index.OpenIntents(t.TempDir())
	if err := errors.Join(pinsErr, err); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { intents.Close() })
	h.Catalog.UseIntents(intents)
	return New(Config{
		Lazy: true, Size: size, Root: h.Folder.Root, Catalog: h.Catalog, Loop: h.Loop, Sessions: fakepeer.Sessions(t, h.Fixture), Pins: pinned,
		Parts: transfer.NewParts(h.Folder.Root, nil), History: history.NewKeeper(h.Folder, history.Bounds{}, h.Log), Host: h, Log: h.Log,
	})
}

package cache

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"resonate/internal/engine/history"
	"resonate/internal/engine/peers/replication"
	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/subset/pins"
	"resonate/internal/engine/transfer"
	"resonate/internal/folder/index"
	"resonate/internal/test/fixture"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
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
	files := fakeTracker{"a", "b", "c"}
	for _, row := range []struct {
		name     string
		atPeer   fakeTracker
		flushErr error
		want     []string
	}{
		{"the least recently used file goes", files, nil, []string{"b"}},
		{"the peer lacks that one", fakeTracker{"a", "c"}, nil, []string{"c"}},
		{"the peer lacks all", nil, nil, nil},
		{"the log cannot be flushed", files, errors.New("I/O error"), nil},
	} {
		t.Run(row.name, func(t *testing.T) {
			f := fixture.New(t)
			for i, path := range []string{"a", "b", "c"} {
				f.Sync(path, strings.Repeat(path, 100))
				f.Catalog.Record(path).CTime = int64(i + 1)
			}
			host := &fakeHost{Fixture: f, flushErr: row.flushErr}
			c := newCache(t, host, 250)
			c.Replication = row.atPeer
			c.Used("a")
			f.EachTurn(c.FetchAndEvict)
			f.Until(func() bool { return !c.after.IsZero() || len(c.unproved) == len(files) || len(host.evicted) > 0 })
			f.Do(func() {
				if !slices.Equal(host.evicted, row.want) {
					t.Errorf("evicted %q, want %q", host.evicted, row.want)
				}
			})
		})
	}
}

// A fakeTracker has one keeper, which stores the files with these names.
type fakeTracker []string

func (fakeTracker) Keepers() []*session.Peer { return []*session.Peer{{}} }
func (fakeTracker) Mirrored() bool           { return false }

func (t fakeTracker) Prove(_ context.Context, _ *session.Peer, _ *safefs.Root, files []replication.File) (list []replication.Answer, _ error) {
	for _, f := range files {
		list = append(list, replication.Answer{Knows: slices.Contains(t, f.Path)})
	}
	return list, nil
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
		Lazy: true, Size: size, Root: h.Folder.Root, Catalog: h.Catalog, Loop: h.Loop, Pins: pinned,
		Parts: transfer.NewParts(h.Folder.Root, nil), History: history.NewPruner(h.Folder, h.History, history.Bounds{}, h.Log), Host: h, Log: h.Log,
	})
}

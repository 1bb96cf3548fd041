package fetcher

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/engine/disk/postponed"
	"resonate/internal/engine/disk/tempfiles"
	"resonate/internal/engine/disk/unstorable"
	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/contents"
	"resonate/internal/engine/transfer"
	"resonate/internal/test/fixture"
	"resonate/merkle"
)

// A testTable is a Table whose peers accept jobs, and never work on them.
type testTable struct {
	*fixture.Fixture
	*Table
}

func newTestTable(t *testing.T) testTable {
	f := fixture.New(t)
	tmp := tempfiles.New(f.Folder, f.History, f.Loop, nil)
	noList := func(string) (merkle.BlockList, error) { return nil, os.ErrNotExist }
	receiver := transfer.NewReceiver(t.Context(), transfer.Options{Folder: f.Folder, History: f.History, Post: f.Loop.Post, Blocks: noList})
	f.Loop.Go(receiver.WriteSmall)
	t.Cleanup(receiver.Close)
	return testTable{f, New(Config{
		Folder: f.Folder, Catalog: f.Catalog, Loop: f.Loop, Temps: tmp, Receiver: receiver, Contents: contents.New(f.Catalog, 1<<20),
		Unstorable: unstorable.New(f.Folder, f.Catalog, tmp, nil), Waiting: postponed.New(f.Folder, &f.Catalog.Tree, f.Log),
		Parts: transfer.NewParts(f.Folder.Root, tmp.RemoveOrRetry), History: f.History,
		Peers: make(map[merkle.NodeID]*session.Peer),
	})}
}

func (r testTable) connect(id byte) *session.Peer {
	p := &session.Peer{ID: merkle.NodeID{id}, Source: transfer.NewSource(transfer.Link{})}
	r.c.Peers[p.ID] = p
	return p
}

func (r testTable) want(path, content string) *Want {
	w := new(Want)
	r.Add(w, path, fixture.File(content, merkle.NodeID{1}, 1))
	return w
}

func from(peers ...*session.Peer) Request {
	return Request{Announcers: peers, Suppliers: peers, Names: []string{"f"}, Since: time.Now()}
}

func (r testTable) fetch(w *Want, req Request) (err error) {
	r.Do(func() {
		var p Plan
		if p, err = r.Choose(w, req, time.Now()); err == nil {
			err = r.Start(w, p)
		}
	})
	return err
}

func (r testTable) nextResult() (res Result) {
	r.Until(func() bool {
		for res = range r.Results() {
			return true
		}
		return false
	})
	return res
}

// severalBlocks is a content that may have more than one block.
var severalBlocks = strings.Repeat("y", merkle.MinBlock+1)

func TestChoosePicksTheCheapestSource(t *testing.T) {
	r := newTestTable(t)
	p, data, large := r.connect(1), []byte("text"), strings.Repeat("x", contents.MinSize)
	r.Sync("twin", large)
	for _, row := range []struct {
		name, content string
		w             Want
		want          Source
		twin          string
	}{
		{"empty", "", Want{}, Inline, ""},
		{"inline", "text", Want{Data: data, Local: "found"}, Inline, ""},
		{"found by a search", "text", Want{Blocks: merkle.BlocksIn(data), Local: "found"}, Blocks, "found"},
		{"in the folder", large, Want{}, Blocks, "twin"},
		{"one block", "text", Want{Blocks: merkle.BlocksIn(data)}, Whole, ""},
		{"too small for two blocks", "text", Want{}, Whole, ""},
		{"unknown blocks", severalBlocks, Want{}, Blocks, ""},
	} {
		r.Add(&row.w, "f", fixture.File(row.content, p.ID, 1))
		if got, err := r.Choose(&row.w, from(p), time.Now()); err != nil || got.Source != row.want || got.Own.Twin != row.twin {
			t.Errorf("%s: got source %d with %q, %v; want %d with %q", row.name, got.Source, got.Own.Twin, err, row.want, row.twin)
		}
	}
}

func TestContentIsDownloadedOnceForSeveralPaths(t *testing.T) {
	r := newTestTable(t)
	req, old, renamed := from(r.connect(1)), r.want("old", severalBlocks), r.want("new", severalBlocks)
	if err := r.fetch(old, req); err != nil {
		t.Fatal(err)
	}
	if err := r.fetch(renamed, req); !errors.Is(err, BusyError{"old"}) {
		t.Fatalf("during the download: got %v", err)
	}
	if _, err := r.Choose(renamed, req, req.Since.Add(MaxWait)); err != nil {
		t.Errorf("after the longest wait: got %v", err)
	}
	r.Do(func() { r.Remove(old) })
	req.Independent = true
	if err := r.fetch(renamed, req); !errors.Is(err, BusyError{"old"}) || !r.Canceling() {
		t.Fatalf("while the download is canceled: got %v", err)
	}
	if res := r.nextResult(); res.Outcome != Released || res.Path != "old" {
		t.Errorf("got %+v, want the old path released", res)
	}
	if err := r.fetch(renamed, req); err != nil {
		t.Fatalf("afterwards: got %v", err)
	}
	r.Do(func() { r.Remove(renamed) })
	r.nextResult()
	if len(r.rows) > 0 || r.Canceling() {
		t.Errorf("left are %v", r.rows)
	}
}

func TestRemovedWantLeavesNoFile(t *testing.T) {
	r := newTestTable(t)
	w := r.want("f", "text")
	w.Data = []byte("text")
	if err := r.fetch(w, from()); err != nil {
		t.Fatal(err)
	}
	r.Until(func() bool { return len(r.ended) > 0 })
	temp := w.Job().Temp
	if w.State() != Fetching || r.Read(temp) != "text" {
		t.Fatalf("before the result is collected: got state %d and %q", w.State(), r.Read(temp))
	}
	r.Do(func() { r.Remove(w) })
	if res := r.nextResult(); res.Outcome != Released || r.Read(temp) != "" {
		t.Errorf("got %+v and %q", res, r.Read(temp))
	}
}

func TestSearchFindsASmallFileUnderAnotherName(t *testing.T) {
	r := newTestTable(t)
	r.Sync("other", "text")
	w := r.want("f", "text")
	r.Do(func() { r.Search(w, time.Now()) })
	if res := r.nextResult(); res.Outcome != OtherSource || w.Local != "other" {
		t.Errorf("got %+v and %q", res, w.Local)
	}
	r.Do(func() { r.Search(w, time.Now()) })
	if res := r.nextResult(); res.Outcome != Searched || w.Local != "" {
		t.Errorf("when that file has failed: got %+v and %q", res, w.Local)
	}
}

func TestOthersAreAskedAfterTheSupplier(t *testing.T) {
	r := newTestTable(t)
	r.connect(1)
	r.connect(2)
	req, w := from(r.connect(3)), r.want("f", "text")
	var asked []byte
	for try := range 8 {
		if try == 7 {
			w.SupplierAdded()
		}
		p, _ := r.Choose(w, req, time.Now())
		asked = append(asked, p.Peers[0].ID[0])
		w.countFailure()
	}
	if want := []byte{3, 3, 3, 3, 2, 3, 1, 3}; !slices.Equal(asked, want) {
		t.Errorf("got %v, want %v", asked, want)
	}
}

func TestIndirectPeerIsAskedLate(t *testing.T) {
	r := newTestTable(t)
	p, w := r.connect(1), r.want("f", "text")
	p.Indirect = true
	req := from(p)
	if _, err := r.Choose(w, req, req.Since); !errors.Is(err, ErrAwaitsRelay) {
		t.Errorf("at first: got %v", err)
	}
	if _, err := r.Choose(w, req, req.Since.Add(fetchAfter)); err != nil {
		t.Errorf("later: got %v", err)
	}
	w.Prioritize()
	if _, err := r.Choose(w, req, req.Since); err != nil {
		t.Errorf("in a hurry: got %v", err)
	}
}

func TestRetryDelayGrowsWithFailuresAndTimeMissed(t *testing.T) {
	for _, row := range []struct {
		tries        int32
		missed, want time.Duration
	}{{1, 0, 40 * time.Millisecond}, {7, 3 * time.Second, time.Second}, {20, 40 * time.Second, 5 * time.Second}, {99, time.Hour, time.Minute}} {
		if got := (&Want{failuresSinceJoin: row.tries}).RetryAfter(row.missed); got != row.want {
			t.Errorf("after %d tries in %v: got %v, want %v", row.tries, row.missed, got, row.want)
		}
	}
}

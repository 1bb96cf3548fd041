package fetcher

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/transfer"
	"resonate/merkle"
	"resonate/syncproto"
)

// A content that no source has is searched for by its hash: in this folder, in its history, and then in those of the
// peers. The next fetch uses what was found.

const (
	searchTries     = 4  // after this many failed fetches, peers are asked to search
	searchAgain     = 16 // and again after each so many
	walkPauseFactor = 20 // the pause between walks of the tree, as a multiple of the last one's duration

	// dialTimeout is how long a node with the content may take to connect, before a lazy one is made to download it.
	dialTimeout = time.Second
)

// Search looks for a content that has been wanted since a time. A Result follows.
func (t *Table) Search(w *Want, since time.Time) {
	failed := w.Local
	if file := t.inFolder(w.entry.Content); file != "" && file != failed {
		w.Local = file
		t.ended = append(t.ended, func() Result { return Result{Outcome: OtherSource, Path: w.path, Want: w} })
		t.c.Loop.WakeIn(0)
		return
	}
	ask := t.searchers(w, since)
	w.Local = ""
	t.search(w, ask, func(f searchResult) Outcome {
		for _, p := range ask {
			w.forgetAnswer(p.ID)
		}
		w.Local, w.lacking = f.file, append(w.lacking, f.lacking...)
		if f.blocks != nil {
			w.Blocks = f.blocks
		}
		if f.file != "" && f.file != failed {
			return OtherSource
		}
		return Searched
	})
}

// SearchHere is for a content that no member is left to ask for. If that is on this disk, its copy begins.
func (t *Table) SearchHere(w *Want) {
	t.search(w, nil, func(f searchResult) Outcome {
		if f.file == "" {
			f.file, f.blocks = cmp.Or(w.Local, t.inFolder(w.entry.Content)), w.Blocks
		}
		if f.file == "" {
			return NotHere
		}
		_ = t.Start(w, Plan{Source: Copy, Own: transfer.LocalSources{Twin: f.file}, name: w.path, blocks: f.blocks}) // a copy always starts
		return OtherSource
	})
}

// searchers returns the peers that are to search for a content now, in order.
func (t *Table) searchers(w *Want, since time.Time) []*session.Peer {
	return slices.DeleteFunc(t.LikelyPeers(), func(p *session.Peer) bool {
		due := w.failures >= searchTries && !slices.Contains(w.lacking, p.ID) || w.failures%searchAgain == 0
		return !due || t.c.Lazy[p.ID] && time.Since(since) < dialTimeout
	})
}

// A searchResult is what a search has found out.
type searchResult struct {
	file    string           // in the history; "": none
	blocks  merkle.BlockList // nil: neither the history nor a peer has the content
	lacking []merkle.NodeID
}

// search starts a worker that searches the history, and then asks peers until one has the content. Results runs finish,
// if the content is still wanted.
func (t *Table) search(w *Want, ask []*session.Peer, finish func(searchResult) Outcome) {
	ctx, path, e := t.c.Loop.Context(), w.path, w.entry
	var f searchResult
	result := func() Result {
		w.state = Idle
		if !w.listed || ctx.Err() != nil {
			return Result{Outcome: Released, Path: path}
		}
		return Result{Outcome: finish(f), Path: path, Want: w}
	}
	w.state = Searching
	t.c.Loop.Go(func() {
		f.file, _, f.blocks = t.c.History.Find(ctx, e.Size, e.Content)
		for i := 0; i < len(ask) && f.blocks == nil; i++ {
			var err error
			f.blocks, err = t.c.Receiver.Search(ask[i].Source, path, e.Attributes)
			if errors.Is(err, syncproto.ErrGone) {
				f.lacking = append(f.lacking, ask[i].ID)
			}
		}
		t.c.Loop.Post(func() { t.ended = append(t.ended, result) })
	})
}

// inFolder returns a file in the folder that has a wanted content, or "".
func (t *Table) inFolder(content merkle.Hash) string {
	cat := t.c.Catalog
	if now := time.Now(); now.After(t.nextWalk) { // one walk is enough for all the files of a renamed directory
		for path, e := range cat.Tree.All("") {
			if r, wanted := t.rows[e.Content]; wanted && e.Kind == merkle.File && cat.IsSource(path) {
				r.inFolder = path
				t.store(e.Content, r)
			}
		}
		t.nextWalk = time.Now().Add(max(50*time.Millisecond, walkPauseFactor*time.Since(now)))
	}
	path := t.rows[content].inFolder
	if e := cat.Tree.Get(path); path == "" || !e.Live() || e.Content != content || !cat.IsSource(path) {
		return ""
	}
	return path
}

// Lacking returns the peers that have searched for the content in vain. The caller must not change the list.
func (w *Want) Lacking() []merkle.NodeID { return w.lacking }

func (w *Want) forgetAnswer(of merkle.NodeID) {
	w.lacking = slices.DeleteFunc(w.lacking, func(id merkle.NodeID) bool { return id == of })
}

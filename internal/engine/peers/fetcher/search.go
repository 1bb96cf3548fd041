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

// This file searches by hash for a content that no source could supply, for example because the file was renamed or
// replaced meanwhile. It looks in this folder, then in its history, and then asks the peers to search theirs. The next
// fetch uses what was found.

const (
	searchTries     = 4  // after this many failed fetches, peers are asked to search
	searchAgain     = 16 // peers that found nothing are asked again after every so many failures
	walkPauseFactor = 20 // the pause between walks of the tree, as a multiple of the last one's duration

	// dialTimeout is how long a node with the content may take to connect, before a lazy one is made to download it.
	dialTimeout = time.Second
)

// Search starts a search for the content of w, which has been wanted from the time since. A Result follows.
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

// SearchHere searches only this disk, for a content that no member is left to ask for. If it finds the content, it
// starts to copy it. A Result follows.
func (t *Table) SearchHere(w *Want) {
	t.search(w, nil, func(f searchResult) Outcome {
		if f.file == "" {
			f.file, f.blocks = cmp.Or(w.Local, t.inFolder(w.entry.Content)), w.Blocks
		}
		if f.file == "" {
			return NotHere
		}
		// Start cannot fail for a copy.
		_ = t.Start(w, Plan{Source: Copy, Own: transfer.LocalSources{Twin: f.file}, name: w.path, blocks: f.blocks})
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

// A searchResult is what the worker of a search has found.
type searchResult struct {
	file    string           // a file in the history that has the content; "": none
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

// inFolder returns a file in the folder that has a wanted content, or "". It walks the tree for all wanted contents at
// once, and between walks answers from the last result.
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

// forgetAnswer removes a peer from those that have searched in vain, so that it may be asked again.
func (w *Want) forgetAnswer(of merkle.NodeID) {
	w.lacking = slices.DeleteFunc(w.lacking, func(id merkle.NodeID) bool { return id == of })
}

package replica

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"resonate/folder"
	"resonate/merkle"
	"resonate/syncproto"
)

// A node that is lazy, or keeps only some directories, can announce a version whose content it does not have, as after
// a rename. The receiver then searches for the content by its hash: in its own folder and history, and then in those of
// its peers. It gives the version up when every member that can have the content has answered that it has not. A revert
// searches likewise: it may just have moved the only copy to the history, under another name.

// searchState is the loop's state of these searches.
type searchState struct {
	sought   map[merkle.Hash]string // the files in the folder whose contents are on their way to other paths
	listAt   time.Time              // the earliest time to rebuild sought
	searched map[merkle.Hash]string // the files that searches of peers have found
	history  folder.HistorySearch
	noSearch bool // for tests: behave like a release that does not search
}

const (
	searchTries = 4    // after this many failed fetches, peers are asked to search
	maxSearched = 1024 // entries of searchState.searched
)

// onlyLazyAnnounced reports whether no node that keeps all contents has announced a version.
func (r *Replica) onlyLazyAnnounced(in *incoming) bool {
	return !slices.ContainsFunc(in.from, func(p *peer) bool { return !r.lazy[p.ID] && !r.copies.LeavesOut(p) })
}

// searchContent is called when a fetch has found no source. The version waits until the search has ended.
func (r *Replica) searchContent(in *incoming) {
	if r.search.noSearch || !r.onlyLazyAnnounced(in) || len(in.from) == 0 && !r.o.Lazy && !r.at(in.path).held.why().IsReverted() {
		return
	}
	e, failed := in.theirs, in.kept
	if in.kept = r.soughtFile(e.Content); in.kept != "" && in.kept != failed {
		in.after = time.Time{}
		return
	}
	var ask []*peer
	for _, id := range merkle.SortedNodes(r.peers) {
		if in.tries >= searchTries && !slices.Contains(in.lacking, id) {
			ask = append(ask, r.peers[id])
		}
	}
	in.kept, in.phase = "", phaseSearching
	r.loop.Go(func() {
		var lacking []merkle.NodeID
		file, blocks := r.search.history.Find(r.ctx, r.folder, e.Size, e.Content)
		for i := 0; i < len(ask) && blocks == nil; i++ {
			var err error
			if blocks, err = r.receiver.Search(ask[i].Source, in.path, e.Attributes); errors.Is(err, syncproto.ErrGone) {
				lacking = append(lacking, ask[i].ID)
			}
		}
		r.loop.Post(func() {
			in.phase, in.lacking = phaseQueued, append(in.lacking, lacking...)
			if in.kept = file; blocks != nil {
				in.blocks = blocks
			}
			if file != "" && file != failed {
				in.after = time.Time{}
			}
			r.resume(in.path)
		})
	})
}

// soughtFile returns a file in the folder that has a content which is on its way in, or "".
func (r *Replica) soughtFile(content merkle.Hash) string {
	if now := time.Now(); now.After(r.search.listAt) { // one walk serves all the files of a renamed directory
		r.search.sought = make(map[merkle.Hash]string)
		for path, e := range r.tree.All("") {
			if e.Kind == merkle.File && len(r.arriving[e.Content]) > 0 && r.catalog.CurrentDisk(path).Kind == merkle.File {
				r.search.sought[e.Content] = path
			}
		}
		r.search.listAt = time.Now().Add(max(50*time.Millisecond, scanRest*time.Since(now)))
	}
	path := r.search.sought[content]
	if e := r.tree.Get(path); path == "" || !e.Live() || e.Content != content {
		return ""
	}
	return path
}

// hasNoSource reports whether no member has the content of a version that lazy nodes have announced. A lazy member that
// has never changed the file need not answer: it can only have a copy of what another member has had.
func (r *Replica) hasNoSource(in *incoming) bool {
	if r.o.Lazy || len(in.lacking) == 0 || in.kept != "" || !r.onlyLazyAnnounced(in) {
		return false
	}
	return !anyKey(r.members, func(id merkle.NodeID) bool {
		excused := id == r.self || r.sessions.IsWitness(id) || r.lazy[id] && in.theirs.Version.Vector.Of(id) == 0
		return !excused && !slices.Contains(in.lacking, id)
	})
}

// errChanging tells a peer that the only file with a content has a change that is not published yet.
var errChanging = errors.New("the file is being changed")

// Search implements blockserver.Host.
func (h blocksHost) Search(content merkle.Hash, size int64) error {
	r, file, outcome := h.r, "", syncproto.ErrGone
	if r.search.noSearch {
		return nil
	}
	err := r.loop.Do(r.ctx, func() {
		if !r.catalog.Scanned() {
			outcome = errChanging
		}
		for path, e := range r.tree.All("") {
			if e.Size != size || e.Kind != merkle.File || e.Content != content || r.rules.IsPrivate(path) {
				continue
			}
			if at, here := r.shelf.ContentAt(path, e); r.at(path).is(unpublished) {
				outcome = errChanging
			} else if here {
				file = at
				return
			}
		}
	})
	if err == nil && file == "" {
		file, _ = r.search.history.Find(r.ctx, r.folder, size, content)
	}
	if err = errors.Join(err, r.ctx.Err()); err != nil || file == "" {
		return cmp.Or(err, outcome)
	}
	return r.loop.Do(r.ctx, func() {
		if r.search.searched == nil || len(r.search.searched) >= maxSearched {
			r.search.searched = make(map[merkle.Hash]string)
		}
		r.search.searched[content] = file
	})
}

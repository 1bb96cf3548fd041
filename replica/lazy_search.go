package replica

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"resonate/folder"
	"resonate/merkle"
	"resonate/replica/internal/core/state/lost"
	"resonate/syncproto"
)

// A node that is lazy, or keeps only some directories, can announce a version whose content it does not have, as after
// a rename. The receiver then searches for the content by its hash: in its own folder and history, and then in those of
// its peers. It gives the version up when every member that can have the content has answered that it has not. A revert
// searches likewise: it may just have moved the only copy to the history, under another name. For any other version
// the search begins just before it is reported, and only the user gives it up (receive_lost.go).

// searchState is the loop's state of these searches.
type searchState struct {
	sought   map[merkle.Hash]string // the files in the folder whose contents are on their way to other paths
	listAt   time.Time              // the earliest time to rebuild sought
	searched map[merkle.Hash]string // the files that searches of peers have found
	history  folder.HistorySearch
	lost     *lost.List
	previous previousVersions
	noSearch bool // for tests: behave like a release that does not search
}

const (
	searchTries = 4    // after this many failed fetches, peers are asked to search
	searchAgain = 16   // and again after each so many
	maxSearched = 1024 // entries of searchState.searched
)

// dialPatience is how long a node with the content may take to connect, before a lazy one is made to download it.
const dialPatience = time.Second

// mayBeNameOnly reports whether a version may be no more than a new name for a content that its author never had.
func (r *Replica) mayBeNameOnly(in *incoming) bool {
	if len(in.from) == 0 {
		return r.o.Lazy || r.at(in.path).held.why().IsReverted()
	}
	return !slices.ContainsFunc(in.from, func(p *peer) bool { return !r.lazy[p.ID] && !r.copies.LeavesOut(p) })
}

// needsSearch reports whether the content of a version is searched for, after a fetch has failed.
func (r *Replica) needsSearch(in *incoming) bool {
	unsupplied := len(in.from) > 0 && !r.hasSupplier(in)
	return r.mayBeNameOnly(in) || unsupplied || in.tries >= triesToReport && !r.undoes(in)
}

// searchContent is called when a fetch has found no source. The version waits until the search has ended.
func (r *Replica) searchContent(in *incoming) {
	if r.search.noSearch || !r.needsSearch(in) {
		return
	}
	e, failed := in.theirs, in.kept
	if in.kept = r.soughtFile(e.Content); in.kept != "" && in.kept != failed {
		in.endPause()
		return
	}
	var ask []*peer
	for _, p := range r.likelySources() { // a lazy one is asked only if no other has it
		if r.lazy[p.ID] && time.Since(in.came) < dialPatience {
			continue
		}
		if in.tries >= searchTries && !slices.Contains(in.lacking, p.ID) || in.tries%searchAgain == 0 {
			ask = append(ask, p)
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
			for _, p := range ask {
				in.lacking = slices.DeleteFunc(in.lacking, func(id merkle.NodeID) bool { return id == p.ID })
			}
			in.phase, in.lacking = phaseQueued, append(in.lacking, lacking...)
			if in.kept = file; blocks != nil {
				in.blocks = blocks
			}
			if file != "" && file != failed {
				in.endPause()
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
	if r.o.Lazy || len(in.lacking) == 0 || in.kept != "" || !r.mayBeNameOnly(in) {
		return false
	}
	return !slices.ContainsFunc(r.unasked(in), func(id merkle.NodeID) bool {
		return !r.lazy[id] || in.theirs.Version.Vector.Of(id) != 0
	})
}

// errChanging tells a peer that the only file with a content has a change that is not published yet.
var errChanging = errors.New("the file is being changed")

// findContent returns a file in the folder that has a content. Else it returns syncproto.ErrGone, or errChanging.
func (r *Replica) findContent(content merkle.Hash, size int64) (file string, err error) {
	err = syncproto.ErrGone
	if !r.catalog.Scanned() {
		err = errChanging
	}
	for path, e := range r.tree.All("") {
		if e.Size != size || e.Kind != merkle.File || e.Content != content || r.rules.IsPrivate(path) {
			continue
		}
		switch at, here := r.shelf.ContentAt(path, e); {
		case r.at(path).held.staysHeld(): // it is never published
		case r.at(path).is(unpublished):
			err = errChanging
		case here:
			return at, nil
		}
	}
	for _, h := range r.paths.holds() {
		if h.staysHeld() && h.attrs != nil && h.attrs.Content == content {
			err = errChanging
		}
	}
	return "", err
}

// noteSeeker notes a peer's search for a file that is not downloaded. That is its request to fetch the file.
func (r *Replica) noteSeeker(p *peer, path string, content merkle.Hash) {
	if !r.isConnected(p) || !r.isElsewhere(path) || r.tree.Get(path).Content != content {
		return
	}
	if seekers := r.at(path).seekers; !slices.Contains(seekers, p) {
		r.paths.setSeekers(path, append(seekers, p))
	}
	r.fetchFor(p, path)
}

// Search implements blockserver.Host.
func (h blocksHost) Search(to *peer, path string, content merkle.Hash, size int64) error {
	r, file, outcome := h.r, "", syncproto.ErrGone
	if r.search.noSearch {
		return nil
	}
	err := r.loop.Do(r.ctx, func() { file, outcome = r.findContent(content, size) })
	if err == nil && file == "" {
		file, _ = r.search.history.Find(r.ctx, r.folder, size, content)
	}
	if err = errors.Join(err, r.ctx.Err()); err != nil || file == "" {
		r.loop.Post(func() { r.noteSeeker(to, path, content) })
		return cmp.Or(err, outcome)
	}
	return r.loop.Do(r.ctx, func() {
		if r.search.searched == nil || len(r.search.searched) >= maxSearched {
			r.search.searched = make(map[merkle.Hash]string)
		}
		r.search.searched[content] = file
	})
}

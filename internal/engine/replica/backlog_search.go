package replica

import (
	"encoding/binary"
	"errors"
	"iter"
	"maps"
	"slices"

	"resonate/internal/engine/peers/blockserver"
	"resonate/internal/engine/peers/replication"
	"resonate/merkle"
	"resonate/syncproto"
)

// A node that is lazy, or keeps only some directories, can announce a version whose content it does not have, as after
// a rename. The receiver then searches for the content by its hash: in its own folder and history, and then in those of
// its peers. It gives the version up when every member that can have the content has answered that it has not. A revert
// searches likewise: it may just have moved the only copy to the history, under another name. For any other version
// the search begins just before it is reported, and only the user gives it up (backlog_lost.go).

// searchState is the loop's state of these searches.
type searchState struct {
	searched map[searchedFor]blockserver.Location // the files that this node has found for its peers
	lost     *replication.LostList
	previous previousVersions
	contents contentCounts
	missed   map[merkle.Hash]bool // the contents of unavailableFiles
	found    []merkle.Hash        // those of them that are to be tried again
	noSearch bool                 // for tests: behave like a release that does not search
}

// A searchedFor is a content, and the peer that has asked for it. Another peer may have no right to the same file.
type searchedFor struct {
	peer    merkle.NodeID
	content merkle.Hash
}

// maxSearched limits the entries of searchState.searched.
const maxSearched = 1024

// mayBeNameOnly reports whether a version may be no more than a new name for a content that its author never had.
func (bl *backlog) mayBeNameOnly(in *incoming) bool {
	if len(in.from) == 0 {
		return bl.o.Lazy || bl.at(in.path).held.why().IsReverted()
	}
	return !slices.ContainsFunc(in.from, func(p *peer) bool { return !bl.lazy[p.ID] && !bl.replication.LeavesOut(p) })
}

// needsSearch reports whether the content of a version is searched for, after a fetch has failed.
func (bl *backlog) needsSearch(in *incoming) bool {
	if bl.search.noSearch {
		return false
	}
	unsupplied := len(in.from) > 0 && !bl.hasSupplier(in)
	return bl.mayBeNameOnly(in) || unsupplied || in.tries >= triesToReport && !bl.paths.undoes(in)
}

// hasNoSource reports whether no member has the content of a version that lazy nodes have announced. A lazy member that
// has never changed the file need not answer: it can only have a copy of what another member has had.
func (bl *backlog) hasNoSource(in *incoming) bool {
	if bl.o.Lazy || len(in.want.Lacking()) == 0 || in.want.Local != "" || !bl.mayBeNameOnly(in) {
		return false
	}
	return !slices.ContainsFunc(bl.unasked(in), func(id merkle.NodeID) bool {
		return !bl.lazy[id] || in.theirs.Version.Vector.Of(id) != 0
	})
}

// contentCounts spares a search the walk through the tree, unless another path than the expected one has the content. A
// peer that lacks the files of a directory asks for each of them.
type contentCounts struct {
	root   merkle.Hash // of the tree that was counted
	hashes []uint64    // the start of each file's hash, sorted
}

// candidates yields entries of a tree, among them all files with a content.
func (c *contentCounts) candidates(tree *merkle.Tree, hint string, content merkle.Hash) iter.Seq2[string, *merkle.Entry] {
	key := func(h merkle.Hash) uint64 { return binary.BigEndian.Uint64(h[:]) }
	if root := tree.Root().State; c.root != root {
		c.root, c.hashes = root, c.hashes[:0]
		for _, e := range tree.All("") {
			if e.Kind == merkle.File {
				c.hashes = append(c.hashes, key(e.Content))
			}
		}
		slices.Sort(c.hashes)
	}
	expected := make(map[string]*merkle.Entry)
	if e := tree.Get(hint); e != nil && e.Kind == merkle.File && e.Content == content {
		expected[hint] = e
	}
	i, _ := slices.BinarySearch(c.hashes, key(content))
	if i += len(expected); i < len(c.hashes) && c.hashes[i] == key(content) {
		return tree.All("")
	}
	return maps.All(expected)
}

// errChanging tells a peer that the only file with a content has a change that is not published yet.
var errChanging = errors.New("the file is being changed")

// findContent returns a file that has a content and may be sent. Else it returns syncproto.ErrGone, or errChanging.
// hint is the path at which a peer expects it.
func (bl *backlog) findContent(hint string, content merkle.Hash, size int64) (none blockserver.Location, err error) {
	err = syncproto.ErrGone
	if !bl.catalog.Scanned() {
		err = errChanging
	}
	for path, e := range bl.search.contents.candidates(bl.tree, hint, content) {
		if e.Size != size || e.Kind != merkle.File || e.Content != content || !bl.rules.MaySend(path) {
			continue
		}
		switch at, here := bl.unstorable.ContentAt(path, e); {
		case bl.at(path).held.staysHeld(): // it is never published
		case bl.at(path).is(unpublished):
			err = errChanging
		case here:
			return blockserver.Location{File: at, Path: path}, nil
		}
	}
	for _, h := range bl.paths.holds() {
		if h.staysHeld() && h.attrs != nil && h.attrs.Content == content {
			err = errChanging
		}
	}
	return none, err
}

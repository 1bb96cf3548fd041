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

// This file decides when to search for a content by its hash, and answers the searches of peers. backlog_sources.go
// describes the whole procedure.
//
// A node that is lazy, or keeps only some directories, can announce a version whose content it never had, as after a
// rename. The content then exists only under another name. So the receiver searches its own folder and history, and
// then asks its peers to search theirs. It gives the version up when every member that could have the content has
// answered no. A revert searches in the same way, because it may just have moved the only copy to the history, under
// another name.
//
// For other versions the search begins when no connected peer offers the content, or just before the failure is
// reported. Only the user can give those up (backlog_lost.go).

// searchState has what the loop knows about contents that are searched for or missing.
type searchState struct {
	searched map[searchedFor]blockserver.Location // the files that this node has found for its peers
	lost     *replication.LostList
	previous previousVersions
	contents contentCounts
	// missed has the contents that no peer could supply, and whose versions are no longer retried.
	missed map[merkle.Hash]bool
	// found has the contents that no peer could supply, and that have since appeared in the folder. retryFound retries
	// their versions.
	found    []merkle.Hash
	noSearch bool // for tests: behave like a release that does not search
}

// A searchedFor is the key of a search result. It includes the peer that has asked, because another peer may not be
// allowed to read the file that was found.
type searchedFor struct {
	peer    merkle.NodeID
	content merkle.Hash
}

// maxSearched limits how many results of peers' searches for a content are remembered.
const maxSearched = 1024

// mayBeNameOnly reports whether the content of the version may exist only under another name. That is so if all its
// announcers are lazy or keep only some directories. Without announcers, it is so on a lazy node and during a revert.
func (bl *backlog) mayBeNameOnly(in *incoming) bool {
	if len(in.from) == 0 {
		return bl.o.Lazy || bl.at(in.path).held.why().IsReverted()
	}
	return !slices.ContainsFunc(in.from, func(p *peer) bool { return !bl.lazy[p.ID] && !bl.replication.LeavesOut(p) })
}

// needsSearch reports whether to search for a version's content by its hash, now that a fetch has failed.
func (bl *backlog) needsSearch(in *incoming) bool {
	if bl.search.noSearch {
		return false
	}
	unsupplied := len(in.from) > 0 && !bl.hasSupplier(in)
	return bl.mayBeNameOnly(in) || unsupplied || in.tries >= triesToReport && !bl.paths.undoes(in)
}

// hasNoSource reports whether the version may be given up without asking the user: it may be only a new name
// (mayBeNameOnly), and no member has its content. A lazy member that has never changed the file need not have answered,
// because it can only have a copy of what another member had. A lazy node always gets false.
func (bl *backlog) hasNoSource(in *incoming) bool {
	if bl.o.Lazy || len(in.want.Lacking()) == 0 || in.want.Local != "" || !bl.mayBeNameOnly(in) {
		return false
	}
	return !slices.ContainsFunc(bl.unasked(in), func(id merkle.NodeID) bool {
		return !bl.lazy[id] || in.theirs.Version.Vector.Of(id) != 0
	})
}

// contentCounts is a cache that tells how many files in the tree may have a content. A peer that lacks a whole
// directory searches for each of its files, and without the cache each search would walk the whole tree.
type contentCounts struct {
	// root is the root hash of the tree from which hashes was built.
	root merkle.Hash
	// hashes has the first eight bytes of each file's content hash, sorted.
	hashes []uint64
}

// candidates yields a set of entries that includes every file with the given content. That is the whole tree if a path
// other than hint may have the content, and otherwise at most the entry at hint.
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

// findContent returns the location of a file that has the given content and may be sent to a peer. hint is the path at
// which the peer expects it. If there is no such file, the error is errChanging while one may still turn up, and
// otherwise syncproto.ErrGone.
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
		// This change is never published, so the peer must not wait for it.
		case bl.at(path).held.staysHeld():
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

package storesync

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"resonate/internal/engine/replica"
	"resonate/internal/store/backend"
	"resonate/internal/store/format"
	"resonate/internal/store/storehistory"
	"resonate/merkle"
)

// This file reads earlier versions from the store, for the commands that list and restore them. history.go describes
// how they are stored.

// contents finds the blocks of files in some heads.
type contents struct {
	views []*view
	index index
}

// newContents indexes the blocks in packs, and in the packs that the snapshots in views list. It skips the packs for
// which isLost is true.
func newContents(views []*view, packs []*pack, isLost func(format.Name) bool) *contents {
	for _, v := range views {
		packs = slices.AppendSeq(packs, maps.Values(v.packs))
	}
	c := &contents{views: views}
	c.index.update(slices.DeleteFunc(packs, func(p *pack) bool { return isLost(p.name) }), nil)
	return c
}

// blocksOf returns the blocks of a content, or nil if any is in no pack.
func (c *contents) blocksOf(content merkle.Hash) merkle.BlockList {
	if p, ok := c.index.places[content]; ok {
		return p.pack.blocks[p.at : p.at+1]
	}
	isMissing := func(b merkle.Block) bool { return !c.index.has(keyOf(b)) }
	for _, v := range c.views {
		if list := v.list(content); list != nil && !slices.ContainsFunc(list, isMissing) {
			return list
		}
	}
	return nil
}

const (
	// listingTime is how long a historyReader waits for the list of heads. The histories on the machines are of use
	// even if the store does not answer.
	listingTime = 15 * time.Second
	// maxHeld is how many bytes of packs a historyReader keeps in memory.
	maxHeld = 64 << 20
)

// A historyReader lists and reads the earlier versions of files in a store. It reads the heads by itself and writes
// nothing to the store, so it never waits for a running sync.
type historyReader struct {
	reader
	replica *replica.Replica

	contents   *contents
	own        *view // nil: this machine has no head
	records    []format.Earlier
	incomplete error                // why a head could not be read
	lost       map[format.Name]bool // the packs that cannot be read

	held      map[format.Name][][]byte // the blocks of the packs that were read
	order     []*pack                  // the packs in held, the least recently used first
	heldBytes int64
}

// OpenHistory reads the earlier versions in a store. A Store with the same options may be running.
func OpenHistory(ctx context.Context, o Options) (storehistory.Reader, error) {
	var tree merkle.Tree
	if _, _, err := o.Replica.Export(ctx, &tree); err != nil && !errors.Is(err, replica.ErrNotExportable) {
		return nil, err
	}
	h := &historyReader{
		backend: o.Backend, keys: o.Keys, cache: &local{dir: o.Dir}, replica: o.Replica,
		lost: make(map[format.Name]bool), held: make(map[format.Name][][]byte),
	}
	if err := h.refresh(ctx); err != nil {
		return nil, err
	}
	if own := h.own; own != nil { // a mistake can be undone before it is uploaded
		changed := slices.DeleteFunc(slices.Collect(own.tree.Differences(&tree)), func(path string) bool {
			was, is := own.tree.Get(path), tree.Get(path)
			return is == nil || was != nil && is.Version.Stamp <= was.Version.Stamp
		})
		h.records = append(h.records, storehistory.Between(&own.tree, &tree, changed, time.Now())...)
	}
	return h, nil
}

// Versions implements storehistory.Reader.
func (h *historyReader) Versions() ([]storehistory.Version, error) {
	return storehistory.Merge(h.records, h.contents.blocksOf), h.incomplete
}

// refresh reads the newest heads. It tries again if one is being replaced.
func (h *historyReader) refresh(ctx context.Context) error {
	for try := 1; ; try++ {
		listing, cancel := context.WithTimeoutCause(ctx, listingTime, backend.ErrAway)
		_, newest, err := listHeads(listing, h.backend)
		if err == nil && len(newest) == 0 {
			err = h.keys.Present(listing, h.backend)
		}
		if cancel(); err != nil {
			return err
		}
		if h.readHeads(ctx, newest); !errors.Is(h.incomplete, backend.ErrMissing) || try == listTries {
			return context.Cause(ctx)
		}
	}
}

// readHeads reads the given heads. It uses the packs of all of them, because each block is verified by its hash. It
// takes earlier versions only from members, and from those heads of removed machines that a member has accepted.
func (h *historyReader) readHeads(ctx context.Context, newest map[merkle.NodeID]format.Name) {
	h.own, h.records, h.incomplete = nil, nil, nil
	var views []*view
	var final []merkle.Hash
	others := make(map[merkle.Hash]*view)
	for _, node := range merkle.SortedNodes(newest) {
		v, hash, err := h.readHead(ctx, newest[node])
		if h.incomplete = cmp.Or(h.incomplete, err); err != nil {
			continue
		}
		if views = append(views, v); node == h.replica.Node() {
			h.own = v
		} else if !h.replica.Members().Is(v.head.Writer) {
			others[hash] = v
			continue
		}
		h.records, final = append(h.records, v.earlier...), append(final, v.head.Final...)
		for _, name := range v.head.Damaged { // a pack that a third machine reports may only have arrived late
			h.lost[name] = h.lost[name] || v == h.own || v.names(name)
		}
	}
	for hash, v := range others {
		if slices.Contains(final, hash) {
			h.records = append(h.records, v.earlier...)
		}
	}
	h.contents = newContents(views, nil, func(name format.Name) bool { return h.lost[name] })
}

// readHead downloads and decodes a machine's snapshot. It also returns the hash of the stored head.
func (h *historyReader) readHead(ctx context.Context, name format.Name) (v *view, hash merkle.Hash, err error) {
	sealed, err := h.backend.Get(ctx, name.String(), format.MaxObject)
	if err != nil {
		return nil, hash, err
	}
	head, err := h.keys.OpenHead(name, sealed)
	if err == nil {
		v, err = h.view(ctx, head, nil)
	}
	return v, sha256.Sum256(sealed), err
}

// Copy implements storehistory.Reader.
func (h *historyReader) Copy(ctx context.Context, v *storehistory.Version, w io.Writer) error {
	for _, b := range v.Blocks {
		data, err := h.block(ctx, keyOf(b))
		if err == nil {
			_, err = w.Write(data)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// block returns the data of a block. If its pack cannot be read, a collection may just have moved the block to another
// pack, so it reads the heads again and retries.
func (h *historyReader) block(ctx context.Context, key merkle.Hash) ([]byte, error) {
	cause := fmt.Errorf("read its pack: %w", backend.ErrMissing)
	for h.contents.index.has(key) {
		at := h.contents.index.places[key]
		blocks, err := h.hold(ctx, at.pack)
		if err == nil {
			return blocks[at.at], nil
		}
		if cause = err; !errors.As(err, new(*unreadable)) {
			break
		}
		h.lost[at.pack.name] = true
		if err := h.refresh(ctx); err != nil {
			return nil, err
		}
	}
	return nil, cause
}

// hold returns the blocks of a pack, through a cache of maxHeld bytes.
func (h *historyReader) hold(ctx context.Context, p *pack) ([][]byte, error) {
	if h.held[p.name] == nil {
		blocks, err := h.pack(ctx, p)
		if err != nil {
			return nil, err
		}
		h.held[p.name], h.heldBytes = blocks, h.heldBytes+p.blocks.Size()
	}
	h.order = append(slices.DeleteFunc(h.order, func(q *pack) bool { return q.name == p.name }), p)
	for ; h.heldBytes > maxHeld; h.order = h.order[1:] {
		delete(h.held, h.order[0].name)
		h.heldBytes -= h.order[0].blocks.Size()
	}
	return h.held[p.name], nil
}

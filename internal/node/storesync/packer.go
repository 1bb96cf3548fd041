package storesync

import (
	"cmp"
	"context"
	"time"

	"resonate/internal/store/format"
	"resonate/merkle"
)

// This file fills packs with blocks, and uploads them in the background. upload.go and collect.go choose the blocks.

// parallelPacks is how many packs are uploaded at once, or downloaded. One is encrypted at a time, while the next one
// is filled. More would cost much memory.
const parallelPacks = 2

// firstRate is the speed of one upload, in bytes a second, that is assumed until one is measured.
const firstRate = 128 << 10

// A packer puts blocks into packs, and uploads these in the background. This machine's next head lists them.
type packer struct {
	ctx     context.Context
	cancel  context.CancelFunc
	s       *Store
	filling *format.Pack
	spare   chan *format.Pack    // the other buffer, unless it is being encrypted
	added   map[merkle.Hash]bool // the keys of the added blocks that are not in the store's block index yet
	stored  []*pack              // the uploaded packs that are not in the store's block index yet
	results chan uploaded
	running int
	err     error // the first error
}

// uploaded is the result of uploading a pack.
type uploaded struct {
	pack *pack
	took time.Duration
	err  error
}

func (s *Store) newPacker(ctx context.Context) *packer {
	ctx, cancel := context.WithCancel(ctx)
	p := &packer{
		ctx: ctx, cancel: cancel, s: s, filling: new(format.Pack), spare: make(chan *format.Pack, 1),
		added: make(map[merkle.Hash]bool), results: make(chan uploaded),
	}
	p.spare <- new(format.Pack)
	return p
}

// isFull reports whether a block of some size belongs in the next pack. On a slow line packs are smaller, so that each
// takes about a quarter of a poll.
func (p *packer) isFull(size int) bool {
	enough := max(smallPack, cmp.Or(p.s.rate, firstRate)*p.s.o.Poll.Seconds()/4)
	return !p.filling.Fits(size) || float64(p.filling.Size()) >= enough
}

// add adds a block. It waits while too many packs are being uploaded, and fails if one has failed.
func (p *packer) add(b merkle.Block, data []byte) error {
	if p.isFull(len(data)) {
		p.send()
	}
	p.filling.Add(b.Hash, data)
	p.added[keyOf(b)] = true
	return p.err
}

// send starts the upload of the pack that is being filled.
func (p *packer) send() {
	if p.running == parallelPacks {
		p.receive(<-p.results)
	}
	if p.err == nil {
		_, _, p.err = p.s.o.Replica.Export(p.ctx, nil) // it fails if the user has paused the node
	}
	if p.err == nil {
		p.err = p.s.findKey(p.ctx)
	}
	if p.err != nil {
		p.filling.Reset()
		return
	}
	full := p.filling
	p.filling = <-p.spare
	p.running++
	go func() {
		begun := time.Now()
		stored, err := p.put(full)
		p.results <- uploaded{stored, time.Since(begun), err}
	}()
}

// receive records the result of a pack's upload, and measures the speed from it.
func (p *packer) receive(r uploaded) {
	p.running--
	if p.err = cmp.Or(p.err, r.err); r.err == nil {
		p.s.local.loose[r.pack.name.ID] = r.pack
		p.stored = append(p.stored, r.pack)
		if size := r.pack.blocks.Size(); size >= smallPack {
			p.s.rate = float64(size) / max(r.took, time.Millisecond).Seconds()
		}
	}
}

// close uploads the last pack, waits for all uploads, and updates the index. Each packer must be closed or aborted.
func (p *packer) close() error {
	if p.filling.Size() > 0 {
		p.send()
	}
	for p.running > 0 {
		p.receive(<-p.results)
	}
	p.cancel()
	p.s.reindex()
	return p.err
}

// abort cancels the uploads. If a pack still arrives in the store, no head lists it, and garbage collection deletes it.
func (p *packer) abort() {
	p.cancel()
	for p.running > 0 {
		p.receive(<-p.results)
	}
	p.settle()
}

// settle adds the packs whose uploads have finished to the index of blocks.
func (p *packer) settle() {
	if len(p.stored) == 0 {
		return
	}
	for _, stored := range p.stored {
		for _, b := range stored.blocks {
			delete(p.added, keyOf(b))
		}
	}
	p.stored = nil
	p.s.reindex()
}

// restartBulk cancels the packs that are being uploaded in the background, and prepares for new ones.
func (s *Store) restartBulk(ctx context.Context) {
	s.bulk.abort()
	s.bulk = s.newPacker(ctx)
}

// put encrypts a pack, uploads it, and saves its block list on the local disk, so that a restart still knows the pack.
// It runs on its own goroutine.
func (p *packer) put(full *format.Pack) (*pack, error) {
	s, name := p.s, format.PackName(p.s.self, format.NewID())
	sealed, err := s.o.Keys.SealPack(name, full)
	stored := &pack{name, int64(len(sealed)), full.Blocks()}
	full.Reset()
	if p.spare <- full; err != nil {
		return nil, err
	}
	if err := s.o.Backend.Put(p.ctx, name.String(), sealed); err != nil {
		return nil, err
	}
	s.advance(stored.blocks.Size())
	return stored, s.local.noteLoose(stored)
}

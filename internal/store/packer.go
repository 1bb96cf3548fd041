package store

import (
	"cmp"
	"context"

	"resonate/internal/store/format"
	"resonate/merkle"
)

// parallelPacks is how many packs are sealed and uploaded while the next one is filled, and how many are
// downloaded at once. Each takes about 24 MiB of memory.
const parallelPacks = 2

// A packer puts blocks into packs, and uploads these. They become loose packs.
type packer struct {
	ctx     context.Context
	s       *Store
	filling *format.Pack
	added   map[merkle.Hash]bool // keys
	results chan uploaded
	running int
	err     error // the first
}

// uploaded is the result of uploading a pack.
type uploaded struct {
	buffer *format.Pack
	pack   *pack
	err    error
}

func (s *Store) newPacker(ctx context.Context) *packer {
	return &packer{ctx: ctx, s: s, filling: new(format.Pack), added: make(map[merkle.Hash]bool), results: make(chan uploaded)}
}

// add adds a block. It waits while too many packs are being uploaded, and fails if one has failed.
func (p *packer) add(b merkle.Block, data []byte) error {
	if !p.filling.Fits(len(data)) {
		p.send()
	}
	p.filling.Add(b.Hash, data)
	p.added[keyOf(b)] = true
	return p.err
}

// send starts the upload of the pack that is being filled.
func (p *packer) send() {
	full, next := p.filling, new(format.Pack)
	if p.running == parallelPacks {
		next = p.receive()
	}
	if p.filling = next; p.err == nil {
		_, _, p.err = p.s.o.Replica.Export(p.ctx, nil) // it fails if the user has paused the node
	}
	if p.err == nil {
		p.err = p.s.findKey(p.ctx)
	}
	if p.err == nil {
		p.running++
		go func() {
			stored, err := p.s.putPack(p.ctx, full)
			p.results <- uploaded{full, stored, err}
		}()
	}
}

// receive waits for the end of an upload, and returns its empty buffer.
func (p *packer) receive() *format.Pack {
	r := <-p.results
	p.running--
	if p.err = cmp.Or(p.err, r.err); r.err == nil {
		p.s.local.loose[r.pack.name.ID] = r.pack
	}
	r.buffer.Reset()
	return r.buffer
}

// close uploads the rest, and waits for all uploads. It must be called.
func (p *packer) close() error {
	if p.filling.Size() > 0 {
		p.send()
	}
	for p.running > 0 {
		p.receive()
	}
	p.s.reindex()
	return p.err
}

// putPack uploads a pack, and notes it on disk. Any goroutine may call it.
func (s *Store) putPack(ctx context.Context, blocks *format.Pack) (*pack, error) {
	name := format.PackName(s.self, format.NewID())
	sealed, err := s.o.Keys.SealPack(name, blocks)
	if err != nil {
		return nil, err
	}
	p := &pack{name, int64(len(sealed)), blocks.Blocks()}
	if err := s.o.Backend.Put(ctx, name.String(), sealed); err != nil {
		return nil, err
	}
	s.advance(p.blocks.Size())
	return p, s.local.noteLoose(p)
}

package blockserver

import (
	"crypto/rand"
	"io"
	"sync"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/transfer"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/syncproto"
)

// This file lets peers fetch a large new file while this node is still hashing it, so that reading and sending overlap.
// The node offers the hashes of the blocks that it has read so far, under a random name, and announces the file as
// usual afterwards.
//
// It does not offer a path that is already synced, or a file that has the size of a synced one and may be its copy,
// because the peers would have most of the blocks already.

// offerPause is the default of Server.OfferPause.
const offerPause = 100 * time.Millisecond

// An offer lets peers fetch the blocks of a large file while this node is still hashing it, before the file is
// announced.
type offer struct {
	path string
	name merkle.Hash // random: replaces the file hash, which is not known yet
	info safefs.Info

	sent    map[*session.Peer]int // how many blocks each peer was sent; only the loop uses it
	refused bool                  // no blocks are offered before the file is announced; only the loop uses it

	mu   sync.Mutex
	list merkle.BlockList // as far as it was read
	last time.Time        // when it was last sent, or reading began
	made bool             // some blocks have been offered
}

// offers tracks the files that peers may fetch before they are announced: the one that is being hashed (open), and the
// one before it, which peers may still be fetching. It is safe for concurrent use.
type offers struct {
	sending transfer.Uploads // the progress of the peers, for offered and announced files

	mu            sync.Mutex
	open, earlier *offer
}

// begin registers a file that is about to be hashed, so that peers can fetch it meanwhile. It returns nil if another
// file is registered, if the file has several hard links, or if the same file was just offered. That happens when a
// file is read twice, after a rename or an event during the read.
func (o *offers) begin(path string, info safefs.Info) *offer {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.open != nil || info.Links > 1 || o.earlier != nil && o.earlier.info.Inode == info.Inode && o.earlier.info.MTime == info.MTime {
		return nil
	}
	o.open = &offer{path: path, info: info, sent: make(map[*session.Peer]int), last: time.Now()}
	rand.Read(o.open.name[:])
	return o.open
}

// end records that the hashing of the current file has ended. If some of its blocks were offered to peers, they can
// still fetch them.
func (o *offers) end() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.open.made {
		o.earlier = o.open
	}
	o.open = nil
}

// has reports whether peers may fetch the unannounced file at path by name, the random value that stands in for its
// hash.
func (o *offers) has(path string, name merkle.Hash) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	is := func(x *offer) bool { return x != nil && x.path == path && x.name == name }
	return is(o.open) || is(o.earlier)
}

// SplitLong splits a large file into blocks and hashes them. Meanwhile it offers the finished blocks to the peers, so
// that their downloads can begin early.
func (s *Server) SplitLong(path string, source io.ReaderAt, info safefs.Info) (merkle.BlockList, error) {
	o := s.offers.begin(path, info)
	if o == nil {
		return s.o.Folder.SplitLong(source, info.Size, nil)
	}
	defer s.offers.end()
	list, err := s.o.Folder.SplitLong(source, info.Size, func(l merkle.BlockList) { s.grown(o, l) })
	if o.made {
		s.o.Loop.Post(func() { s.sendOffer(o) })
		if err == nil {
			err = s.o.Folder.Root.At("offer.read")
		}
	}
	return list, err
}

// grown adds newly hashed blocks to o, and has their hashes sent to the peers if OfferPause has passed since the last
// time.
func (s *Server) grown(o *offer, list merkle.BlockList) {
	o.mu.Lock()
	o.list = append(o.list, list...)
	due := time.Since(o.last) >= s.OfferPause
	if due {
		o.last, o.made = time.Now(), true
	}
	o.mu.Unlock()
	if due {
		s.o.Loop.Post(func() { s.sendOffer(o) })
	}
}

// sendOffer sends each peer the hashes of the blocks that it was not offered yet.
func (s *Server) sendOffer(o *offer) {
	o.refused = o.refused || !s.o.Folder.Rules.MaySend(o.path)
	if o.refused = o.refused || s.o.Host.MayUndo(o.path) || len(o.sent) == 0 && !s.o.Host.MayOffer(o.path, o.info); o.refused {
		return
	}
	o.mu.Lock()
	list := o.list[:min(len(o.list), transfer.MaxOffer)]
	o.mu.Unlock()
	for _, p := range s.o.Sessions.Peers() {
		if p.SendOnly || p.Indirect {
			continue
		}
		for at := o.sent[p]; at < len(list) && !p.Congested(); at = o.sent[p] {
			blocks := list[at:min(at+syncproto.MaxOffered, len(list))]
			o.sent[p] = at + len(blocks)
			s.o.Sessions.Send(p, &syncproto.Offer{Path: o.path, Name: o.name, Size: o.info.Size, From: uint64(at), Blocks: blocks})
		}
	}
}

// WithdrawOffer tells the peers to stop their early downloads of path, if the file was written to since its blocks were
// offered. now describes the file as it is. After a mere rename, the downloads go on.
func (s *Server) WithdrawOffer(path string, now safefs.Info) {
	o := s.offers.takeBack(path, now)
	if o == nil {
		return
	}
	for p := range o.sent {
		if s.o.Sessions.Peers()[p.ID] == p {
			s.o.Sessions.Send(p, &syncproto.Offer{Path: o.path, Name: o.name, Size: o.info.Size})
		}
	}
}

// takeBack forgets the finished offer of path, and returns it. It returns nil if there is none, or if the file was not
// written to since.
func (o *offers) takeBack(path string, now safefs.Info) *offer {
	o.mu.Lock()
	defer o.mu.Unlock()
	offer := o.earlier
	if offer == nil || offer.path != path || offer.info.MTime == now.MTime && offer.info.Size == now.Size {
		return nil
	}
	o.earlier = nil
	return offer
}

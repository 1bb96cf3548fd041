package syncproto

import (
	"errors"
	"slices"
	"sync"

	"resonate/merkle"
	"resonate/pkg/encoding/delta"
)

// Differences is Blocks with differences within a block. old returns the bytes that the block of a want probably
// resembles, at most 1 MiB, or nil. The peer then sends only what differs from them. old is called on another goroutine
// than got, just before the request.
//
// A block that does not come out right is fetched again, whole, so got is not always called in order. sent is how many
// bytes the peer has sent for the block. A want without a block hash may have one by then.
func (f *Fetcher) Differences(wants []Want, old func(i int) []byte, got func(i int, data []byte, sent int, err error) error) error {
	var failed []int
	err := f.fetch(wants, &oldData{read: old}, func(i int, data []byte, sent int, err error) error {
		if errors.Is(err, errBadDifference) {
			failed = append(failed, i)
			return nil
		}
		return got(i, data, sent, err)
	})
	if err != nil {
		return err
	}
	again := make([]Want, len(failed))
	for n, i := range failed {
		again[n] = wants[i]
	}
	return f.Blocks(again, func(n int, data []byte, err error) error { return got(failed[n], data, len(data), err) })
}

var errBadDifference = errors.New("the difference does not give the block")

// oldData keeps the old bytes of each want from its request until its reply.
type oldData struct {
	read func(i int) []byte

	mu     sync.Mutex
	signed map[int][]byte
}

// sign returns the wants of a request with their signatures. The first has the given index. o may be nil.
func (o *oldData) sign(wants []Want, first int) []Want {
	if o == nil {
		return wants
	}
	wants = slices.Clone(wants)
	for i := range wants {
		wants[i].omitsHash = true
		old := o.read(first + i)
		if len(old) == 0 || len(old) > delta.MaxOld {
			continue
		}
		wants[i].signature = string(delta.Sign(old))
		o.mu.Lock()
		if o.signed == nil {
			o.signed = make(map[int][]byte)
		}
		o.signed[first+i] = old
		o.mu.Unlock()
	}
	return wants
}

// take returns the old bytes of a want, or nil, and forgets them. o may be nil.
func (o *oldData) take(i int) []byte {
	if o == nil {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	defer delete(o.signed, i)
	return o.signed[i]
}

// patch returns the block that a difference makes of old. It is valid until the next call.
func (f *Fetcher) patch(old, difference []byte, w *Want) (_ []byte, err error) {
	size := int(w.Block.Size)
	if f.patched, err = delta.Apply(slices.Grow(f.patched[:0], size), old, difference, size); err != nil || !w.learnsHash(f.patched) {
		return nil, errBadDifference
	}
	return f.patched, nil
}

// learnsHash is matches. If w is for a whole file that turns out to be one block, it gives w the hash of that.
func (w *Want) learnsHash(data []byte) bool {
	if !w.Block.Hash.IsZero() {
		return w.matches(data)
	}
	list := merkle.BlocksIn(data)
	if list.Root() != w.Content {
		return false
	}
	if len(list) == 1 {
		w.Block = list[0]
	}
	return true
}

// differenceFrom returns a block as its difference from the data with the signature, or nil if that saves nothing. The
// result is valid until the next call.
func (s *server) differenceFrom(signature string, block []byte) []byte {
	if signature == "" {
		return nil
	}
	var err error
	if s.difference, err = delta.Encode(s.difference[:0], []byte(signature), block); err != nil || len(s.difference) >= len(block) {
		return nil
	}
	return s.difference
}

package syncproto

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"resonate/merkle"
)

const (
	maxOutstanding = 4 << 20   // bytes requested and not yet received: twice SSH's window
	maxRequest     = 512 << 10 // total bytes of a request for several blocks
)

// A Fetcher is the client side of a block stream. Except for Close, its methods are for one goroutine at a time. It has
// no timeouts: close it to stop waiting. A Fetcher must be closed.
type Fetcher struct {
	Plain bool // request uncompressed blocks; do not change it during a call

	stream  io.ReadWriteCloser
	reader  *frameReader
	patched []byte // scratch

	mu    sync.Mutex
	err   error       // why the stream is closed
	kept  *inflater   // the reader's context between two calls, until a pause; nil: none
	pause *time.Timer // drops kept
}

// NewFetcher returns a Fetcher that owns stream. Closing the stream must unblock its reads and writes.
func NewFetcher(stream io.ReadWriteCloser) *Fetcher {
	return &Fetcher{stream: stream, reader: newFrameReader(stream)}
}

// Close closes the stream, and makes blocked calls return ErrClosed. It may be called more than once.
func (f *Fetcher) Close() error {
	_ = f.fail(ErrClosed)
	return nil
}

// fail closes the stream because of err, and returns the first error for which it was closed.
func (f *Fetcher) fail(err error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err == nil {
		f.err = err
		_ = f.stream.Close() // an error cannot be handled here
	}
	return f.err
}

// start checks that a new request can be made: the stream is open, and no unsolicited data has arrived.
func (f *Fetcher) start() error {
	f.mu.Lock()
	err := f.err
	f.mu.Unlock()
	if err == nil && f.reader.r.Buffered()+len(f.reader.unpacked) > 0 {
		err = f.fail(malformed("unrequested reply"))
	}
	return err
}

// send writes a request with a single Write.
func (f *Fetcher) send(m Message) error {
	frame, err := appendFrame(nil, m, maxBlockFrame)
	if err != nil {
		return err
	}
	_, err = f.stream.Write(frame)
	return err
}

// receive returns the next reply, which is valid until the next call.
func (f *Fetcher) receive() (Message, error) {
	frame, err := f.reader.nextUnpacked(maxBlockFrame)
	if err == io.EOF {
		err = fmt.Errorf("read reply: %w", io.ErrUnexpectedEOF)
	}
	if err != nil {
		return nil, err
	}
	return decode(frame, newBlock)
}

// List returns the block list of the file at path, which has the given content hash and size. base is the list of
// another version of the file, or nil; the peer may refer to it to save bytes. If the list does not match the hash and
// size, the error is ErrWrongHash. ErrGone and ErrFailed come from the peer. After these three errors f is still
// usable; after any other it is closed.
func (f *Fetcher) List(path string, content merkle.Hash, size int64, base merkle.BlockList) (merkle.BlockList, error) {
	return f.checkedList(&ListRequest{Path: path, Content: content}, size, base)
}

// Search is List for a content that the peer may have under another name or in its history. If the peer finds it, it
// serves the blocks under path.
func (f *Fetcher) Search(path string, content merkle.Hash, size int64) (merkle.BlockList, error) {
	return f.checkedList(&ListRequest{Path: path, Content: content, SearchSize: size}, size, nil)
}

func (f *Fetcher) checkedList(request *ListRequest, size int64, base merkle.BlockList) (merkle.BlockList, error) {
	list, err := f.list(request, size, base)
	switch {
	case err != nil:
	case list.Size() != size || list.Root() != request.Content:
		err = ErrWrongHash
	default:
		return list, nil
	}
	return nil, fmt.Errorf("fetch block list of %.200q: %w", request.Path, err)
}

func (f *Fetcher) list(request *ListRequest, size int64, base merkle.BlockList) (merkle.BlockList, error) {
	if len(base) > 0 {
		request.Base = base.Root()
	}
	if err := request.check(); err != nil {
		return nil, err
	}
	if err := f.start(); err != nil {
		return nil, err
	}
	if err := f.send(request); err != nil {
		return nil, f.fail(err)
	}
	most := maxBlockCount(size)
	var list merkle.BlockList
	for {
		m, err := f.receive()
		if err != nil {
			return nil, f.fail(err)
		}
		r, ok := m.(*ListReply)
		if !ok {
			return nil, f.fail(malformed("%v instead of list reply", m.kind()))
		}
		if err := r.Status.err(); err != nil {
			return nil, err
		}
		if list, err = r.extend(list, base, most); err != nil {
			return nil, f.fail(err)
		}
		if r.Last {
			return list, nil
		}
	}
}

// Blocks fetches wants and calls got for each, in order. got receives either the data, verified by size and hash and
// valid only during the call, or that want's error: ErrGone, ErrFailed or ErrWrongHash, wrapped with the path. Requests
// are pipelined, for up to 4 MiB of data.
//
// An error from got or from the stream aborts the call and closes f. Malformed wants are rejected before anything is
// sent.
func (f *Fetcher) Blocks(wants []Want, got func(i int, data []byte, err error) error) error {
	return f.fetch(wants, nil, func(i int, data []byte, _ int, err error) error { return got(i, data, err) })
}

// A gotBlock receives a block, and how many bytes were sent for it.
type gotBlock = func(i int, data []byte, sent int, err error) error

// fetch is Blocks with old bytes. old may be nil.
func (f *Fetcher) fetch(wants []Want, old *oldData, got gotBlock) error {
	if err := checkEach(wants, (*Want).check); err != nil {
		return fmt.Errorf("fetch blocks: %w", err)
	}
	if len(wants) == 0 {
		return nil
	}
	if err := f.start(); err != nil {
		return fmt.Errorf("fetch blocks: %w", err)
	}
	restart := !f.resume()
	defer f.suspend()
	w := newWindow()
	var asking sync.WaitGroup
	asking.Go(func() {
		if err := f.requestBlocks(wants, old, w, restart); err != nil {
			_ = f.fail(err) // also aborts the reading below
		}
	})
	err := f.receiveBlocks(wants, old, w, got)
	if err != nil {
		err = f.fail(err)
	}
	w.close()
	asking.Wait()
	if err != nil {
		return fmt.Errorf("fetch blocks: %w", err)
	}
	return nil
}

// resume gives the reader the context of the last call. It returns false if there is none.
func (f *Fetcher) resume() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reader.inflater, f.kept = f.kept, nil
	return f.reader.inflater != nil
}

// suspend keeps the reader's context for a call that follows within burstPause.
func (f *Fetcher) suspend() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.kept, f.reader.inflater = f.reader.inflater, nil; f.kept == nil {
		return
	}
	if f.pause != nil {
		f.pause.Stop()
	}
	f.pause = time.AfterFunc(burstPause, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.kept = nil
	})
}

// requestBlocks sends the requests for wants, waiting for room in w.
func (f *Fetcher) requestBlocks(wants []Want, old *oldData, w *window, restart bool) error {
	for first := 0; len(wants) > 0; {
		n, size := request(wants)
		if !w.acquire(size) {
			return nil
		}
		m := &BlockRequest{Wants: old.sign(wants[:n], first)}
		if !f.Plain {
			m.Packed, m.Restart = true, restart
		}
		if err := f.send(m); err != nil {
			return err
		}
		wants, first, restart = wants[n:], first+n, false
	}
	return nil
}

// request returns how many of wants go into the next request, at least one, and their total size.
func request(wants []Want) (n, size int) {
	bytes := 0
	for _, w := range wants[:min(len(wants), maxWants)] {
		bytes += len(w.Path)
		if n > 0 && (size+int(w.Block.Size) > maxRequest || bytes > FrameTarget) {
			break
		}
		n++
		size += int(w.Block.Size)
	}
	return n, size
}

// receiveBlocks receives a reply for each of wants.
func (f *Fetcher) receiveBlocks(wants []Want, old *oldData, w *window, got gotBlock) error {
	for i := range wants {
		m, err := f.receive()
		if err != nil {
			return err
		}
		r, ok := m.(*BlockReply)
		if !ok {
			return malformed("%v instead of block reply", m.kind())
		}
		w.release(int(wants[i].Block.Size))
		var data []byte
		sent := len(r.Data)
		if base := old.take(i); base != nil && r.Status == OK && r.Codec == codecDifference {
			data, err = f.patch(base, r.Data, &wants[i])
		} else {
			data, err = f.verify(r, &wants[i])
			sent = len(data)
		}
		if err := got(i, data, sent, err); err != nil {
			return err
		}
	}
	return nil
}

// verify returns the data of r if it matches w. The data is valid until the next call.
func (f *Fetcher) verify(r *BlockReply, w *Want) ([]byte, error) {
	data, err := r.Data, r.Status.err()
	if err == nil && r.Codec != codecNone {
		err = fmt.Errorf("compressed with codec %d: %w", r.Codec, errors.ErrUnsupported)
	}
	if err == nil && !w.matches(data) {
		err = ErrWrongHash
	}
	if err == nil {
		return data, nil
	}
	return nil, fmt.Errorf("fetch block at %d of %.200q: %w", w.Offset, w.Path, err)
}

// matches reports whether data is what w asks for.
func (w *Want) matches(data []byte) bool {
	switch {
	case len(data) != int(w.Block.Size):
		return false
	case w.Block.Hash.IsZero():
		return merkle.BlocksIn(data).Root() == w.Content
	}
	return merkle.HashBlock(data) == w.Block.Hash
}

// A window limits the bytes that are requested and not yet received to maxOutstanding.
type window struct {
	mu     sync.Mutex
	cond   sync.Cond
	used   int
	closed bool
}

func newWindow() *window {
	w := new(window)
	w.cond.L = &w.mu
	return w
}

// acquire waits until n fits, or nothing else is outstanding. It returns false once w is closed.
func (w *window) acquire(n int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for !w.closed && w.used > 0 && w.used+n > maxOutstanding {
		w.cond.Wait()
	}
	w.used += n
	return !w.closed
}

func (w *window) release(n int) {
	w.mu.Lock()
	w.used -= n
	w.mu.Unlock()
	w.cond.Signal()
}

func (w *window) close() {
	w.mu.Lock()
	w.closed = true
	w.mu.Unlock()
	w.cond.Signal()
}

package syncproto

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"resonate/merkle"
)

// Content is an open file.
type Content interface {
	io.ReaderAt
	io.Closer
}

// A changingContent is a Content whose file may have been written to. Serve tells it of a block that does not match.
type changingContent interface {
	Changed()
}

// A Source provides the files for Serve. Paths come from the peer unchecked, so a Source must confine them to its root.
// It returns ErrGone if the path does not have the requested content.
type Source interface {
	OpenContent(path string, content merkle.Hash) (Content, error)
	List(path string, content merkle.Hash) (merkle.BlockList, error)
}

// A searcher is a Source that can find a content which is not at its path.
type searcher interface {
	// Search has the Source serve a content under any path from now on. It returns ErrGone if it has no such content.
	Search(path string, content merkle.Hash, size int64) error
}

// A BriefSource is a Source whose open files may get in the way of other programs.
type BriefSource interface {
	// Brief reports whether a file must be closed before Serve waits for the stream or for the next request.
	Brief() bool
}

// A server answers one block stream.
type server struct {
	src   Source
	brief bool // see BriefSource

	mu      sync.Mutex  // held while answering a request or closing the cached file
	idle    *time.Timer // closes the cached file
	open    Content     // the last file read, or nil; the next want is usually for the same one
	path    string
	content merkle.Hash

	packer  *packer
	pause   *time.Timer // ends the packer's burst
	packs   bool        // the current request allows packed messages
	replies []byte      // frames that are not written yet

	data, difference []byte // scratch
}

// keepOpen is how long a file stays open after the last request. It is short, because a deleted file occupies disk
// space until it is closed.
const keepOpen = 2 * time.Second

// Serve answers the requests on stream from src. It returns nil when the peer closes the stream. It also sends
// data that does not match its hash; the peer verifies it. The caller must close the stream, which also stops Serve.
func Serve(stream io.ReadWriter, src Source) error {
	s := &server{packer: newPacker(stream, maxBlockFrame), src: src}
	s.packer.line, _ = stream.(Line)
	if b, ok := src.(BriefSource); ok {
		s.brief = b.Brief()
	}
	s.pause = time.AfterFunc(burstPause, s.endBurst)
	defer func() {
		s.pause.Stop()
		s.mu.Lock()
		defer s.mu.Unlock()
		s.packer.rest()
	}()
	s.idle = time.AfterFunc(keepOpen, s.closeIdle)
	defer s.closeIdle()
	defer s.idle.Stop()
	r := newFrameReader(stream)
	for {
		frame, err := r.next(maxBlockFrame)
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = s.answer(frame)
		}
		if err != nil {
			return fmt.Errorf("serve blocks: %w", err)
		}
	}
}

// answer answers one request. It flushes the reply, because the next request may depend on it.
func (s *server) answer(frame []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.idle.Stop()
	defer s.idle.Reset(keepOpen)
	defer s.pause.Reset(burstPause)
	s.packs = false
	m, err := decode(frame, newBlock)
	if err != nil {
		return err
	}
	switch m := m.(type) {
	case *ListRequest:
		err = s.list(m)
	case *BlockRequest:
		err = s.blocks(m)
	default:
		err = malformed("%v is not a request", m.kind()) // skipping it would put the replies out of order
	}
	if err != nil {
		return err
	}
	return s.flush()
}

// endBurst frees the packer's memory when the stream is idle. The peer frees its own, and says so by Restart.
func (s *server) endBurst() {
	if s.mu.TryLock() { // otherwise a request is being answered, which sets the timer again
		defer s.mu.Unlock()
		s.packer.rest()
	}
}

// closeIdle closes the cached file when the stream is idle.
func (s *server) closeIdle() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.close()
}

func (s *server) close() {
	if s.open != nil {
		_ = s.open.Close() // read-only
		s.open = nil
	}
}

// reply queues a reply. Small ones are written, and compressed, together.
func (s *server) reply(m Message) (err error) {
	if s.replies, err = appendFrame(s.replies, m, maxBlockFrame); err != nil || len(s.replies) < streamBuffer {
		return err
	}
	return s.flush()
}

func (s *server) flush() error {
	if s.brief {
		s.close()
	}
	frames := s.replies
	if s.replies = s.replies[:0]; len(frames) == 0 {
		return nil
	}
	return s.packer.write(frames, s.packs)
}

func statusOf(err error) Status {
	switch {
	case err == nil:
		return OK
	case errors.Is(err, ErrGone):
		return Gone
	}
	return Failed
}

func (s *server) blocks(m *BlockRequest) error {
	if s.packs = m.Packed; m.Restart {
		s.packer.restart()
	}
	for i := range m.Wants {
		data, err := s.read(&m.Wants[i])
		reply := &BlockReply{Status: statusOf(err), Data: data}
		if difference := s.differenceFrom(m.Wants[i].signature, data); difference != nil {
			reply.Data, reply.Codec = difference, codecDifference
		}
		if err := s.reply(reply); err != nil {
			return err
		}
	}
	return nil
}

// read returns the block that w names, or an error of the source.
func (s *server) read(w *Want) ([]byte, error) {
	if s.open == nil || s.path != w.Path || s.content != w.Content {
		s.close()
		open, err := s.src.OpenContent(w.Path, w.Content)
		if err != nil {
			return nil, err
		}
		s.open, s.path, s.content = open, w.Path, w.Content
	}
	size := int(w.Block.Size)
	if len(s.data) < size {
		s.data = make([]byte, size)
	}
	n, err := s.open.ReadAt(s.data[:size], w.Offset)
	if c, ok := s.open.(changingContent); ok && !w.matches(s.data[:n]) {
		c.Changed()
	}
	switch {
	case n == size:
		return s.data[:size], nil
	case err == io.EOF: // the file shrank, so its content has changed
		return nil, ErrGone
	}
	return nil, err
}

// list replies with a block list. If the source still has the requester's base, the list is sent as edits to that.
func (s *server) list(m *ListRequest) error {
	if searcher, ok := s.src.(searcher); ok && m.SearchSize > 0 {
		if err := searcher.Search(m.Path, m.Content, m.SearchSize); err != nil {
			return s.reply(&ListReply{Status: statusOf(err), Last: true})
		}
	}
	list, err := s.src.List(m.Path, m.Content)
	if err != nil {
		return s.reply(&ListReply{Status: statusOf(err), Last: true})
	}
	var base merkle.BlockList
	if !m.Base.IsZero() {
		if base, err = s.src.List(m.Path, m.Base); err != nil {
			base = nil
		}
	}
	piece := &ListReply{Status: OK, Total: uint64(len(list))}
	announced, room := uint64(0), maxBlocks
	for e := range edits(base, list) {
		if len(e.New) > room || len(piece.Edits) == maxEdits {
			if err := s.reply(piece); err != nil {
				return err
			}
			piece = &ListReply{Status: OK, Total: piece.Total, From: announced}
			room = maxBlocks
		}
		piece.Edits = append(piece.Edits, e)
		announced += e.Count + uint64(len(e.New))
		room -= len(e.New)
	}
	piece.Last = true
	return s.reply(piece)
}

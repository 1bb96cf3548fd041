package replica

import (
	"io"
	"maps"
	"sync"
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/merkle"
	"resonate/syncproto"
)

// A blockSource serves this node's files to a peer.
type blockSource struct{ r *Replica }

// OpenContent implements syncproto.Source. How far a peer is with a long file is noted.
func (s blockSource) OpenContent(path string, content merkle.Hash) (syncproto.Content, error) {
	c, err := s.find(path, content)
	if f, ok := c.(*beneath.Reader); ok && err == nil {
		if size := f.Opened().Size; size >= longBytes {
			to := &s.r.offers.sending
			return sentContent{f, to, to.begin(path, content, size)}, nil
		}
	}
	return c, err
}

// find opens a file that has that content. What is offered is known by the name of the offer.
func (s blockSource) find(path string, content merkle.Hash) (syncproto.Content, error) {
	if beneath.Valid(path) != nil || folder.IsOurs(path) || s.r.rules.IsPrivate(path) {
		return nil, syncproto.ErrGone
	}
	if s.r.offers.has(path, content) {
		return s.open(path)
	}
	var has bool
	at := path
	err := s.r.do(s.r.ctx, func() {
		e := s.r.tree.Get(path)
		if has = e.Live() && e.Kind == merkle.File && e.Content == content; has {
			at, has = s.r.contentAt(path, e)
		}
		if !has {
			s.r.askedInVain(path)
		}
	})
	if err != nil || !has {
		return nil, syncproto.ErrGone
	}
	return s.open(at)
}

func (s blockSource) open(path string) (syncproto.Content, error) {
	f, err := s.r.root.Open(path)
	if err != nil {
		return nil, syncproto.ErrGone
	}
	return f, nil
}

// List implements syncproto.Source. The list of a version that was replaced is still told, for as long as it is remembered:
// another can be told as the difference to it.
func (s blockSource) List(path string, content merkle.Hash) (list merkle.BlockList, err error) {
	f, err := s.find(path, content)
	if err != nil {
		if list := s.r.oldLists.get(content); list != nil {
			return list, nil
		}
		return nil, err
	}
	defer f.Close()
	if doErr := s.r.do(s.r.ctx, func() { list, err = s.r.blockList(path) }); doErr != nil {
		return nil, syncproto.ErrGone
	}
	if err == nil && list.Root() == content {
		return list, nil
	}
	list, _, err = merkle.Split(io.NewSectionReader(f, 0, 1<<62), nil) // not at hand: a conflict copy, or after a crash
	if err != nil || list.Root() != content {
		return nil, syncproto.ErrGone
	}
	return list, nil
}

// sending is what is known of the long files that peers are fetching from here. Of several peers it is the first that
// counts.
type sending struct {
	mu    sync.Mutex
	files map[string]*sentFile // by path
}

type sentFile struct {
	content merkle.Hash // as the peer asks for it
	size    int64
	reached int64 // up to where it was asked for: what the peer had, or has from others, it passes over
	sent    int64
	since   time.Time
	last    time.Time
}

// begin notes that a peer asks for a long file. What was offered has another content's name when it is announced: it
// goes on where that was.
func (s *sending) begin(path string, content merkle.Hash, size int64) *sentFile {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.files[path]
	if f == nil || f.size != size || f.content != content && f.reached == size || now.Sub(f.last) > silentTime {
		f = &sentFile{size: size, since: now}
		if s.files == nil {
			s.files = make(map[string]*sentFile)
		}
		maps.DeleteFunc(s.files, func(_ string, f *sentFile) bool { return now.Sub(f.last) > silentTime })
		s.files[path] = f
	}
	f.content, f.last = content, now
	return f
}

// underway returns what the peer is fetching now, and forgets the rest: what it fetches from others, and what it does
// not want any more.
func (s *sending) underway(now time.Time, wanted func(path string) bool) (out []sentFile) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for path, f := range s.files {
		if now.Sub(f.last) > silentTime || !wanted(path) {
			delete(s.files, path)
			continue
		}
		out = append(out, *f)
	}
	return out
}

// sentContent notes what a peer reads of a file.
type sentContent struct {
	*beneath.Reader
	to *sending
	of *sentFile
}

func (c sentContent) ReadAt(b []byte, at int64) (int, error) {
	n, err := c.Reader.ReadAt(b, at)
	c.to.mu.Lock()
	defer c.to.mu.Unlock()
	c.of.reached = max(c.of.reached, at+int64(n))
	c.of.sent += int64(n)
	c.of.last = time.Now()
	return n, err
}

// awaited tells whether a peer lacks what it was told of a path, or may be fetching what is offered of it.
func (r *Replica) awaited(path string) bool {
	for _, p := range r.peers {
		for _, u := range p.unacked {
			if u.path == path {
				return true
			}
		}
	}
	return r.at(path).is(unpublished)
}

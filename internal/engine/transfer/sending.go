package transfer

import (
	"maps"
	"sync"
	"time"

	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/syncproto"
)

// MinTracked is the size from which a file is worth tracking. Smaller ones count when the peer has acknowledged them.
const MinTracked = 2 << 20

// Uploads tracks the large files that peers are fetching from this node. If several peers fetch one file, it reports
// the one that is furthest ahead.
type Uploads struct {
	mu     sync.Mutex
	files  map[string]*SentFile // by path
	pruned time.Time            // when idle files were last dropped
}

// A SentFile is a large file that a peer is fetching.
type SentFile struct {
	content merkle.Hash // the hash by which the peer requests it
	Path    string
	Size    int64
	Reached int64 // the highest offset requested; the peer skips what it has from elsewhere
	Sent    int64
	Since   time.Time
	last    time.Time
}

// Track wraps a file that a peer requests, so that its reads record the peer's progress.
func (s *Uploads) Track(f *safefs.Reader, path string, content merkle.Hash) syncproto.Content {
	return sentContent{f, s, s.begin(path, content, f.Opened().Size)}
}

// begin records that a peer requests a large file. When an offered file is announced, its hash replaces the offer's
// name, and its progress is kept.
func (s *Uploads) begin(path string, content merkle.Hash, size int64) *SentFile {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.files[path]
	if f == nil || f.Size != size || f.content != content && f.Reached == size || now.Sub(f.last) > silentTime {
		f = &SentFile{Path: path, Size: size, Since: now}
		if s.files == nil {
			s.files = make(map[string]*SentFile)
		}
		if now.Sub(s.pruned) > silentTime {
			maps.DeleteFunc(s.files, func(_ string, f *SentFile) bool { return now.Sub(f.last) > silentTime })
			s.pruned = now
		}
		s.files[path] = f
	}
	f.content, f.last = content, now
	return f
}

// Underway returns the files that peers are fetching now. It drops those that no peer has read recently, or for which
// wanted is false.
func (s *Uploads) Underway(now time.Time, wanted func(path string) bool) (out []SentFile) {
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

// sentContent records how much of a file a peer has read.
type sentContent struct {
	*safefs.Reader
	to *Uploads
	of *SentFile
}

func (c sentContent) ReadAt(b []byte, at int64) (int, error) {
	n, err := c.Reader.ReadAt(b, at)
	c.to.mu.Lock()
	defer c.to.mu.Unlock()
	c.of.Reached = max(c.of.Reached, at+int64(n))
	c.of.Sent += int64(n)
	c.of.last = time.Now()
	return n, err
}

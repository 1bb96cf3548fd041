package transfer

import (
	"maps"
	"slices"
	"sync"
	"time"

	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/syncproto"
)

// MinTracked is the size from which a file is worth tracking. Smaller ones count when the peer has acknowledged them.
const MinTracked = 2 << 20

// Uploads tracks the large files that peers are fetching from this node. If several peers fetch one file, it reports
// the one that is furthest behind, because the file is on its way until the last one has it.
type Uploads struct {
	mu     sync.Mutex
	files  map[upload]*SentFile
	pruned time.Time // when idle files were last dropped
}

// An upload is a file on its way to one peer.
type upload struct {
	path string
	to   merkle.NodeID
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
func (s *Uploads) Track(f *safefs.Reader, to merkle.NodeID, path string, content merkle.Hash) syncproto.Content {
	return sentContent{f, s, s.begin(upload{path, to}, content, f.Opened().Size)}
}

// begin records that a peer requests a large file. When an offered file is announced, its hash replaces the offer's
// name, and its progress is kept.
func (s *Uploads) begin(u upload, content merkle.Hash, size int64) *SentFile {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.files[u]
	if f == nil || f.Size != size || f.content != content && f.Reached == size || now.Sub(f.last) > silentTime {
		f = &SentFile{Path: u.path, Size: size, Since: now}
		if s.files == nil {
			s.files = make(map[upload]*SentFile)
		}
		if now.Sub(s.pruned) > silentTime {
			maps.DeleteFunc(s.files, func(_ upload, f *SentFile) bool { return now.Sub(f.last) > silentTime })
			s.pruned = now
		}
		s.files[u] = f
	}
	f.content, f.last = content, now
	return f
}

// Underway returns the files that peers are fetching now. It drops those that no peer has read recently, or for which
// wanted is false.
func (s *Uploads) Underway(now time.Time, wanted func(path string) bool) []SentFile {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := make(map[string]SentFile)
	for u, f := range s.files {
		if now.Sub(f.last) > silentTime || !wanted(u.path) {
			delete(s.files, u)
		} else if other, known := last[u.path]; !known || f.Reached < other.Reached {
			last[u.path] = *f
		}
	}
	return slices.Collect(maps.Values(last))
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

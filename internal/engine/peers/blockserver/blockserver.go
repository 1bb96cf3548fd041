// Package blockserver answers the peers' requests for file contents and block lists. It also offers the blocks of a
// large new file while that is still being read (offer.go), and finds the files that have changed since the scan of a
// pass (outdated.go).
//
// The ignore rules apply whenever a content leaves, whatever they said when it was found: see folder.Rules.MaySend.
package blockserver

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/engine/state/pathview"
	"resonate/internal/engine/transfer"
	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/syncproto"
)

// A Host is what a Server needs of its replica. The loop calls all methods except Search and Watch.
type Host interface {
	pathview.Source
	// Locate returns the place of the content that a peer has asked for, and whether there is one. flush is true if the
	// peer may be about to evict its own copy, so that the file must be durable first.
	Locate(to *session.Peer, path string, content merkle.Hash) (at Location, found, flush bool)
	// GivesUp reports whether the located file cannot be served, because it only stands in for its synced content, as a
	// git index does that was refreshed here. The file is then published as it is.
	GivesUp(to *session.Peer, file string) bool
	// Search looks for a content under any name, for a peer that needs it at path. Locate finds it afterwards.
	Search(to *session.Peer, path string, content merkle.Hash, size int64) error
	// MayOffer reports whether peers should be invited to fetch a large file while this node is still hashing it.
	MayOffer(path string, info safefs.Info) bool
	// MayUndo reports whether a change of path will be undone if the command that makes it fails. Peers are then not
	// invited to fetch the file before it is announced.
	MayUndo(path string) bool
	// ReadAgain has a synced file read again. It returns false if a change of the file is known already.
	ReadAgain(path string) bool
	// Watch has the folder scanned again, and watched from then on.
	Watch()
}

// A Location is where a content is stored.
type Location struct {
	File string // in the folder, or among resonate's own files
	Path string // the synced path of which File is a version
}

// Options has the dependencies of a Server.
type Options struct {
	Context  context.Context // ends with the replica
	Folder   *folder.Folder
	Catalog  *catalog.Catalog
	Loop     *loop.Loop
	Sessions *session.Manager
	OldLists *transfer.OldLists // the block lists of replaced versions
	Host     Host
	OnePass  bool // the node ends with a pass, and may not watch its folder
}

// A Server serves the files of one replica. Any goroutine may call its methods, unless they say otherwise.
type Server struct {
	// OfferPause is how long a large file is hashed before peers are offered its first blocks for download, and the
	// time between offers of further blocks. Tests may change it before the replica runs.
	OfferPause time.Duration

	o       Options
	offers  offers
	rereads map[string]int // counts the rereads of each path (outdated.go); only the loop uses it
}

// New returns a Server.
func New(o Options) *Server { return &Server{o: o, OfferPause: offerPause, rereads: map[string]int{}} }

// For returns the source that answers a peer's requests for blocks.
func (s *Server) For(p *session.Peer) syncproto.Source { return source{s, p} }

// Underway returns the large files that peers are fetching. awaited reports whether a peer may still want a path.
func (s *Server) Underway(now time.Time, awaited func(path string) bool) []transfer.SentFile {
	return s.offers.sending.Underway(now, awaited)
}

// A source serves this node's files to a peer.
type source struct {
	server *Server
	to     *session.Peer
}

// OpenContent implements syncproto.Source. It tracks the peer's progress through a large file.
func (s source) OpenContent(path string, content merkle.Hash) (syncproto.Content, error) {
	_ = s.server.o.Folder.Root.At("serve") // for tests of a stalled line
	f, err := s.find(path, content)
	if err != nil {
		return nil, err
	}
	var c syncproto.Content = f.Reader
	if f.Opened().Size >= transfer.MinTracked {
		c = s.server.offers.sending.Track(f.Reader, s.to.ID, path, content)
	}
	c = ruledContent{c, s.server.o.Folder.Rules, f.path}
	if f.unverified != "" {
		c = unverifiedContent{c, s.server, f.unverified, content}
	}
	return c, nil
}

// A ruledContent ends a transfer when its path becomes ignored.
type ruledContent struct {
	syncproto.Content
	rules *folder.Rules
	path  string
}

func (c ruledContent) ReadAt(p []byte, offset int64) (int, error) {
	if !c.rules.MaySend(c.path) {
		return 0, syncproto.ErrGone
	}
	return c.Content.ReadAt(p, offset)
}

// A file is open to be served.
type file struct {
	*safefs.Reader
	path       string // as in Location
	unverified string // its path, if it may have been written to since the scan of a pass
}

// find opens a file that has the given content. For a file that peers may fetch while it is still being hashed, content
// is the random name under which it was offered.
func (s source) find(path string, content merkle.Hash) (file, error) {
	if safefs.Valid(path) != nil || folder.IsOurs(path) {
		return file{}, syncproto.ErrGone
	}
	if s.server.offers.has(path, content) {
		return s.open(Location{path, path})
	}
	var has, evicts bool
	var at Location
	var scanned scannedFile
	err := s.server.o.Loop.Do(s.server.o.Context, func() {
		at, has, evicts = s.server.o.Host.Locate(s.to, path, content)
		if has = has && !s.server.o.Host.GivesUp(s.to, at.File); has && s.server.o.OnePass {
			wasOpen := s.server.o.Host.Paths().Flags(at.File).Any(pathview.OpenForWriting)
			scanned = scannedFile{at.File, s.server.o.Catalog.CurrentDisk(at.File), wasOpen}
		}
	})
	if err != nil || !has {
		return file{}, syncproto.ErrGone
	}
	// The peer is a lazy node that may evict its own copy after this request. So the directories above the file are
	// flushed first, or a power loss could undo the rename that has put the last copy here.
	for dir := at.File; evicts && dir != ""; {
		dir, _ = merkle.SplitPath(dir)
		if err := s.server.o.Folder.Root.Sync(cmp.Or(dir, ".")); err != nil {
			return file{}, err
		}
	}
	f, err := s.open(at)
	if err != errIgnored {
		s.server.compare(&f, scanned)
	}
	return f, err
}

var errIgnored = fmt.Errorf("its path is ignored: %w", syncproto.ErrGone)

func (s source) open(at Location) (file, error) {
	if !s.server.o.Folder.Rules.MaySend(at.Path) {
		return file{}, errIgnored
	}
	f, err := s.server.o.Folder.Root.Open(at.File)
	if err != nil {
		return file{}, syncproto.ErrGone
	}
	return file{Reader: f, path: at.Path}, nil
}

// List implements syncproto.Source. It also serves the list of a replaced version while this node remembers it, so that
// another list can be sent as the difference to it.
func (s source) List(path string, content merkle.Hash) (list merkle.BlockList, err error) {
	f, err := s.find(path, content)
	if err != nil {
		if list := s.server.o.OldLists.Get(content); list != nil && s.server.o.Folder.Rules.MaySend(path) {
			return list, nil
		}
		return nil, err
	}
	defer f.Close()
	if doErr := s.server.o.Loop.Do(s.server.o.Context, func() { list, err = s.server.o.Catalog.BlockList(path) }); doErr != nil {
		return nil, syncproto.ErrGone
	}
	if err == nil && list.Root() == content {
		return list, nil
	}
	// The list is not stored: the file is a conflict copy, or there was a crash.
	list, _, err = merkle.SplitFile(s.server.o.Folder.Reader(s.server.o.Context, f.Reader, false), nil)
	if err != nil || list.Root() != content {
		return nil, syncproto.ErrGone
	}
	return list, nil
}

// Search looks for a content under any name, because the peer needs it at path and could not fetch it. syncproto.Serve
// calls it.
func (s source) Search(path string, content merkle.Hash, size int64) error {
	return s.server.o.Host.Search(s.to, path, content, size)
}

// Brief reports whether served files must be kept open only briefly, because on this system an open file blocks other
// programs. It implements syncproto.BriefSource.
func (source) Brief() bool { return safefs.HandlesBlock }

package blockserver

import (
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/syncproto"
)

// The node of a pass scans its folder once. If a file changes before a peer has fetched it, no event brings a newer
// version, and the peer would ask in vain for the one that is gone. So the node looks at what it serves.

// maxRereads is how often a pass reads a file again. The peer then reports it, and the pass can end.
const maxRereads = 5

// A scannedFile is what a pass has recorded of a file. It is the zero value in a daemon.
type scannedFile struct {
	path string
	disk index.Disk
	open bool // for writing. Writes through a memory map need not change its times
}

// compare compares a file with its record. It has no Reader if it could not be opened.
func (s *Server) compare(f *file, was scannedFile) {
	switch {
	case was.disk.Kind != merkle.File:
	case f.Reader == nil || f.Opened().Inode != was.disk.Inode:
		s.o.Host.Watch() // a scan of the one path would take a rename for a deletion
	case was.open || !folder.SameDisk(was.disk, f.Opened()):
		f.unverified = was.path
	}
}

// An unverifiedContent is verified while it is served. A file that was only appended to still has all its blocks.
type unverifiedContent struct {
	syncproto.Content
	server  *Server
	path    string
	content merkle.Hash
}

// Changed has the file read again. syncproto.Serve calls it if a block is not what the peer has asked for.
func (c unverifiedContent) Changed() {
	s := c.server
	s.o.Loop.Post(func() {
		e := s.o.Catalog.Tree.Get(c.path)
		if e.Live() && e.Content == c.content && s.rereads[c.path] < maxRereads && s.o.Host.ReadAgain(c.path) {
			s.rereads[c.path]++
		}
	})
}

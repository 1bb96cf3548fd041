package blockserver

import (
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/syncproto"
)

// During a pass, a node may scan its folder once and not watch it. If a file changes before a peer has fetched it, no
// event leads to a newer version, and the peer would ask in vain for the old one. So this file compares each served
// file with its record, and has a changed one read again.

// maxRereads is how often a pass reads one file again. After that the peer reports the file as a problem, and the pass
// can end.
const maxRereads = 5

// A scannedFile is what a pass has recorded of a file. It is the zero value in a daemon.
type scannedFile struct {
	path string
	disk index.Disk
	open bool // open for writing, and writes through a memory map need not change its times
}

// compare compares a file that is about to be served with its record was. If the file was replaced or is gone (f.Reader
// is nil), it has the folder scanned. If it may have been written to, it marks f as unverified.
func (s *Server) compare(f *file, was scannedFile) {
	switch {
	case was.disk.Kind != merkle.File:
	case f.Reader == nil || f.Opened().Inode != was.disk.Inode:
		s.o.Host.Watch() // a scan of the one path would take a rename for a deletion
	case was.open || !folder.SameDisk(was.disk, f.Opened()):
		f.unverified = was.path
	}
}

// An unverifiedContent is a file that may have changed, whose blocks are verified while they are served. It is still
// worth serving, because a file that was only appended to has all its old blocks.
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

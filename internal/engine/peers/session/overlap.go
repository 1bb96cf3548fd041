package session

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file avoids sending small files that the peer already has.
//
// A new node may have the same files as its peer, as after a switch from another sync tool. Its tree does not show that
// until it has read them. So its hello names the top-level directories that it has yet to read. In those that both
// nodes have, neither sends contents with announcements until their trees have been equal. Each fetches what it turns
// out to lack. One of the two, the leader, publishes first, and the other adopts its versions for equal files.

const (
	minUnreadFiles = 32  // a hello omits smaller directories, whose files are cheaper to send than to fetch
	maxProbedDirs  = 512 // the most subdirectories that are listed for one hello
)

// An overlap lists the top-level directories in which a peer may have this node's files, even if the trees differ.
type overlap struct {
	shared      []syncproto.DirTag
	unconfirmed []syncproto.DirTag // this node's unread directories, until a comparison has shown which the peer has

	// led has this node's unread directories, if the peer publishes its files in them first, so that this node can
	// adopt its versions: see Leads.
	led     []syncproto.DirTag
	lastLed time.Time // when the handshake ended, or NoteLed was last called
}

// topOf returns the tag of the top-level directory that is or contains dir. The folder's root has a tag of its own.
func topOf(dir string) syncproto.DirTag {
	top, _, _ := strings.Cut(dir, "/")
	return syncproto.TagOf(top)
}

// overlapOf finds, from the two hellos, the directories in which both nodes may have the same files. If both have
// unread directories, the node with a non-empty tree publishes first, or else the one with the smaller ID.
func overlapOf(mine, theirs *syncproto.Hello) overlap {
	o := overlap{shared: theirs.Unread}
	if hasOwnFiles := !theirs.Root.IsZero() && theirs.Highest == 0; hasOwnFiles {
		o.unconfirmed = mine.Unread
	}
	isAhead := compareIDs(theirs.Node, mine.Node) < 0
	if theirs.Root.IsZero() != mine.Root.IsZero() {
		isAhead = mine.Root.IsZero()
	}
	if (isAhead || len(theirs.Unread) == 0) && !mine.SendsOnly {
		o.led, o.lastLed = mine.Unread, time.Now()
	}
	return o
}

// mayHaveFiles reports whether the peer may have the files in dir already.
func (p *Peer) mayHaveFiles(dir string) bool {
	if p.WasEqual || len(p.shared)+len(p.unconfirmed) == 0 {
		return false
	}
	top := topOf(dir)
	return slices.Contains(p.shared, top) || slices.Contains(p.unconfirmed, top)
}

// Leads reports whether the peer publishes first in dir, where this new node may have the same files. This node then
// adopts the peer's versions for them.
func (p *Peer) Leads(dir string) bool {
	return len(p.led) > 0 && p.mayHaveFiles(dir) && slices.Contains(p.led, topOf(dir))
}

// NoteLed records that the peer, which publishes first where both nodes may have the same files, is still announcing
// directories. AwaitsLeader then goes on waiting for its versions.
func (p *Peer) NoteLed(now time.Time) { p.lastLed = now }

// AwaitsLeader reports whether the new directory dir should not be read yet, because a peer that may have the same
// files publishes first, and its versions may be on their way.
func (s *Manager) AwaitsLeader(dir string, now time.Time) bool {
	for _, p := range s.peers {
		if wait := p.lastLed.Add(askedTime).Sub(now); wait > 0 && p.Leads(dir) {
			s.loop.WakeIn(wait)
			return true
		}
	}
	return false
}

// AnnounceAdopted queues a version for the peers that may lack it, after this node has adopted it: recorded an equal
// local file under it.
func (s *Manager) AnnounceAdopted(path string, v *merkle.Version, from []*Peer) {
	for p := range s.Receivers() {
		if !slices.Contains(from, p) && !p.Seen.Covers(v.Vector) {
			p.Announce(path, true)
		}
	}
}

// findOverlap records in which of this node's unread directories a comparison has found entries of the peer, which may
// therefore have the same files. When the comparison ends, small files in the other directories are sent with their
// announcements again.
func (s *Manager) findOverlap(p *Peer, found syncproto.Found) {
	if len(p.unconfirmed) == 0 {
		return
	}
	share := func(dir string) {
		if top := topOf(dir); slices.Contains(p.unconfirmed, top) && !slices.Contains(p.shared, top) {
			p.shared = append(p.shared, top)
		}
	}
	for _, dir := range found.Subtrees {
		share(dir)
	}
	for _, path := range found.Entries {
		if dir, _ := merkle.SplitPath(path); dir != "" || s.folder.DiskAt(path).Kind == merkle.File {
			share(dir)
		}
	}
	if found.Done {
		p.unconfirmed = nil
	}
}

// Loaded notes whether this node is new, and so has yet to read its folder. Call it when the index is loaded, before
// any session.
func (s *Manager) Loaded() { s.unread.Store(s.catalog.RecordCount() == 0) }

// unreadDirs returns, on a new node, the top-level directories that have at least minUnreadFiles files. It reads the
// disk, so the loop must not call it.
func (s *Manager) unreadDirs() (tags []syncproto.DirTag) {
	if !s.unread.Load() {
		return nil
	}
	files, tops := s.listDir("")
	if files >= minUnreadFiles {
		tags = append(tags, topOf(""))
	}
	probed := 0
	for _, top := range tops {
		files = 0
		for dirs := []string{top}; len(dirs) > 0 && files < minUnreadFiles && probed < maxProbedDirs; probed++ {
			n, below := s.listDir(dirs[len(dirs)-1])
			files, dirs = files+n, append(dirs[:len(dirs)-1], below...)
		}
		if files >= minUnreadFiles && len(tags) < syncproto.MaxUnread {
			tags = append(tags, topOf(top))
		}
	}
	return tags
}

// listDir counts the files in a directory, and returns the directories in it that are synced.
func (s *Manager) listDir(dir string) (files int, dirs []string) {
	entries, _ := s.folder.Root.ReadDir(cmp.Or(dir, ".")) // the scan reports errors
	for _, e := range entries {
		if folder.KindOf(e.Kind) != merkle.Dir {
			files++
		} else if path := merkle.Join(dir, e.Name); !folder.IsOurs(path) && !s.folder.Rules.Ignored(path, true) {
			dirs = append(dirs, path)
		}
	}
	return files, dirs
}

// hasCopy reports whether a peer can copy the small file e at path from another directory, so that it need not be sent.
// It returns false for a peer on this machine, where sending is faster than finding and copying each file.
func (s *Manager) hasCopy(p *Peer, path string, e *merkle.Entry) bool {
	return p.WasEqual && !p.isLocal() && s.work.IsCopy(path, e)
}

// mayHaveBundle reports whether a peer may have most of the bytes of a bundle.
func (s *Manager) mayHaveBundle(p *Peer, dir string, files merkle.Bundle) bool {
	if p.isLocal() || !p.WasEqual {
		return p.mayHaveFiles(dir)
	}
	copied := int64(0)
	for i, path := range files.Paths(dir) {
		if s.hasCopy(p, path, new(files[i].Entry())) {
			copied += files[i].Size
		}
	}
	return 2*copied > files.Bytes()
}

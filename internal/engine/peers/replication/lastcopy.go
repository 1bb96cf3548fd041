package replication

import (
	"context"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/peers/session"
	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file finds the files whose only known copy is on one node, so that a command can warn before that node is
// removed. replication.go describes the whole.

// LastCopies sums up the synced files and symbolic links whose last known copy is on one node.
type LastCopies struct {
	Files   int
	Bytes   int64
	Unasked []string // the names of the other members that are not connected or gave no answer; they may have copies

	Places   []control.FileGroup // at most maxSolePaths, one for each name at the top of the folder
	Presumed bool                // the node itself could not be asked
}

// place counts a file in the group of its top-level name in Places. The path of a group is the deepest one that
// contains all its files.
func (s *LastCopies) place(path string) {
	top, _, _ := strings.Cut(path, "/")
	inTop := folder.Below(top)
	for i := range s.Places {
		if p := &s.Places[i]; inTop(p.Path) {
			for !folder.Below(p.Path)(path) {
				p.Path, _ = merkle.SplitPath(p.Path)
			}
			p.Files++
			return
		}
	}
	if len(s.Places) < maxSolePaths {
		s.Places = append(s.Places, control.FileGroup{Path: path, Files: 1})
	}
}

const (
	maxSolePaths = 100
	soleTimeout  = 5 * time.Second // the timeout for each answer
)

// OnlyAt sums up the files that no member but node is known to store. node may be this one. If it is another, and
// cannot be asked, it is assumed to store all that the others lack. Unpublished changes are not included. The loop must
// not call it.
func (t *Tracker) OnlyAt(ctx context.Context, node merkle.NodeID) (LastCopies, error) {
	s := &soleSearch{Tracker: t, node: node, failed: make(map[*session.Peer]bool)}
	err := t.loop.Do(ctx, s.begin)
	var part merkle.Listing
	for more := true; more && err == nil; {
		var files []File
		more, err = t.catalog.ListPage(ctx, &part, pageSize, func(path string, e *merkle.Entry) {
			if s.isCandidate(path, e) {
				files = append(files, File{path, e})
			}
		})
		for _, some := range perQuery(files) {
			s.add(ctx, some)
		}
	}
	if err != nil {
		return LastCopies{}, err
	}
	for _, p := range s.others {
		if s.failed[p] {
			s.Unasked = append(s.Unasked, p.Label())
		}
	}
	s.Presumed = node != t.self && (s.peer == nil || s.failed[s.peer])
	return s.LastCopies, ctx.Err()
}

// A soleSearch asks the peers which files only one node stores, for OnlyAt or CountUndelivered.
type soleSearch struct {
	*Tracker
	LastCopies
	node    merkle.NodeID
	peer    *session.Peer // the session with node, or nil
	others  []*session.Peer
	inStore merkle.Vector // what the encrypted store has; it leaves nothing out
	failed  map[*session.Peer]bool
}

// begin finds the sessions to ask, and lists the members that are not connected.
func (s *soleSearch) begin() {
	members := s.sessions.SeenByMembers()
	for _, id := range merkle.SortedNodes(members) {
		switch p := s.peers[id]; {
		case id == s.node:
			s.peer = p
		case id == s.self, s.sessions.IsWitness(id):
		case s.sessions.IsStore(id):
			s.inStore = members[id]
		case p == nil:
			s.Unasked = append(s.Unasked, s.sessions.MemberName(id))
		default:
			s.others = append(s.others, p)
		}
	}
}

// isCandidate reports whether the peers have to be asked about a path.
func (s *soleSearch) isCandidate(path string, e *merkle.Entry) bool {
	if !e.Live() || e.IsDir() || s.inStore.Covers(e.Version.Vector) || s.sessions.IsWitness(s.node) {
		return false
	}
	return hasContent(s.Lack(path, e)) == (s.node == s.self)
}

// hasContent reports whether a node could still supply a file, although it may not count as a copy.
func hasContent(why syncproto.MissingReason) bool {
	switch why {
	case syncproto.LackNone, syncproto.LackLeaving, syncproto.LackName, syncproto.LackLink:
		return true
	}
	return false
}

// add asks the peers about files, and adds to the result those that no member but s.node is known to store.
func (s *soleSearch) add(ctx context.Context, files []File) {
	for _, p := range s.others {
		files = s.without(ctx, p, files, Answer.Stores)
	}
	files = s.without(ctx, s.peer, files, func(a Answer) bool { return !a.Knows || !hasContent(a.why) })
	for _, f := range files {
		s.Files++
		s.place(f.Path)
		s.Bytes += f.Entry.Size
	}
}

// without asks p about files, and returns those for whose answer match is false. If p is nil or fails, it returns all.
func (s *soleSearch) without(ctx context.Context, p *session.Peer, files []File, match func(Answer) bool) (left []File) {
	if p == nil || s.failed[p] || len(files) == 0 {
		return files
	}
	ctx, cancel := context.WithTimeout(ctx, soleTimeout)
	defer cancel()
	answers, err := s.confirm(ctx, p, files)
	if err != nil {
		s.failed[p] = true
		return files
	}
	for i, f := range files {
		if !match(answers[i]) {
			left = append(left, f)
		}
	}
	return left
}

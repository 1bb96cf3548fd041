package session

import (
	"cmp"
	"errors"

	"resonate/merkle"
	"resonate/syncproto"
)

// This file has what sessions need for an encrypted store, which is a member that runs no daemon. Package
// internal/node/storesync presents the store's contents as a send-only peer, in short sessions. To write to the store,
// it takes a copy of the tree with Export.

// CaughtUp reports whether this node has all that the send-only peer p has, and the vector in its next Root will say
// so.
func (s *Manager) CaughtUp(p *Peer) bool {
	return (p.WasEqual || p.caughtUp == p.Root) && s.catalog.SeenDurably().Covers(p.Seen)
}

// MayHave returns false only if p is the store, and lacks the content. Call it only while the session begins.
func (p *Peer) MayHave(content merkle.Hash) bool {
	store, ok := p.Link.(interface{ Has(merkle.Hash) bool })
	return !ok || store.Has(content)
}

// cameFromStore reports whether p is a store that had e in an earlier session. The horizon has then waited for e's
// deletion to reach the store, even if the members did not know this node: it may have joined while the store was
// read-only, or showed an old state.
func (s *Manager) cameFromStore(p *Peer, e *merkle.Entry) bool {
	return s.IsStore(p.ID) && p.seenEarlier.Covers(e.Version.Vector)
}

// ErrWithheld reports that the tree has a version that must not leave this node yet.
var ErrWithheld = errors.New("a change waits for the outcome of its lock")

// maxCopied is how many entries Export copies in one turn of the loop.
const maxCopied = 20000

// Export makes mirror equal to the tree, with the versions that wait for open files, and returns the root of the tree.
// If there is too much to copy at once, it returns nil, and has to be called again. A nil mirror is left alone.
func (s *Manager) Export(mirror *merkle.Tree) (*syncproto.Root, error) {
	var paths []string
	for path := range cmp.Or(mirror, s.tree).Differences(s.tree) {
		if paths = append(paths, path); len(paths) == maxCopied {
			break
		}
	}
	complete := len(paths) < maxCopied
	if mirror != nil {
		paths = append(paths, s.o.Waiting.Paths()...)
	}
	for _, path := range paths {
		if e := s.o.Waiting.Newest(path); s.work.Withholds(path, e) {
			return nil, ErrWithheld
		} else if e == nil {
			mirror.Remove(path)
		} else {
			mirror.Put(path, e)
		}
	}
	if !complete {
		return nil, nil
	}
	return s.rootMessage(nil), s.catalog.WriteAhead()
}

// ErrOutdated ends the session with a store that shows names which this node has just moved.
var ErrOutdated = errors.New("a directory or file was renamed while it was read from the store")

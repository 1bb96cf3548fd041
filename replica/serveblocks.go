package replica

import (
	"cmp"
	"io"
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/merkle"
	"resonate/replica/internal/progress"
	"resonate/syncproto"
	"resonate/transfer"
)

// A blockSource serves this node's files to a peer.
type blockSource struct {
	r  *Replica
	to *peer
}

// OpenContent implements syncproto.Source. It tracks the peer's progress through a long file.
func (s blockSource) OpenContent(path string, content merkle.Hash) (syncproto.Content, error) {
	c, err := s.find(path, content)
	if f, ok := c.(*beneath.Reader); ok && err == nil && f.Opened().Size >= progress.LongBytes {
		return s.r.offers.sending.Track(f, path, content), nil
	}
	return c, err
}

// find opens a file that has the given content. An offered content is found under the path of its offer.
func (s blockSource) find(path string, content merkle.Hash) (syncproto.Content, error) {
	if beneath.Valid(path) != nil || folder.IsOurs(path) || s.r.rules.IsPrivate(path) {
		return nil, syncproto.ErrGone
	}
	if s.r.offers.has(path, content) {
		return s.open(path)
	}
	var has, evicts bool
	at := path
	err := s.r.loop.Do(s.r.ctx, func() {
		e := s.r.tree.Get(path)
		if has = e.Live() && e.Kind == merkle.File && e.Content == content; has {
			at, has = s.r.contentAt(path, e)
			evicts = s.r.lazy[s.to.id] && e.Version.Origin().Node == s.to.id && s.r.flusher != nil &&
				time.Since(time.Unix(0, s.r.catalog.CurrentDisk(path).CTime)) < writeBackTime
		}
		if c := s.r.at(path).change; has && c != nil && c.destroysContent(e) {
			s.to.noteMissed(path)
			has = false
		}
		if e != nil && e.Content != content { // it may not know that, if the newer version came from itself
			s.r.askedFor(s.to, path, false)
		}
		if !has {
			s.r.askedInVain(path)
		}
		if file := s.r.searched[content]; !has && file != "" {
			now := s.r.tree.Get(file)
			at, has = file, folder.IsOurs(file) || now.Live() && now.Content == content
		}
	})
	if err != nil || !has {
		return nil, syncproto.ErrGone
	}
	// A lazy node asks for a content of its own before it evicts the file. A power cut must not undo its rename here.
	for dir := at; evicts && dir != ""; {
		dir, _ = merkle.SplitPath(dir)
		if err := s.r.root.Sync(cmp.Or(dir, ".")); err != nil {
			return nil, err
		}
	}
	return s.open(at)
}

// writeBackTime is after how long a change is on the disk without a flush.
const writeBackTime = time.Minute

func (s blockSource) open(path string) (syncproto.Content, error) {
	f, err := s.r.root.Open(path)
	if err != nil {
		return nil, syncproto.ErrGone
	}
	return f, nil
}

// List implements syncproto.Source. It also serves the list of a replaced version while this node remembers it, so that
// another list can be sent as the difference to it.
func (s blockSource) List(path string, content merkle.Hash) (list merkle.BlockList, err error) {
	f, err := s.find(path, content)
	if err != nil {
		if list := s.r.oldLists.Get(content); list != nil {
			return list, nil
		}
		return nil, err
	}
	defer f.Close()
	if doErr := s.r.loop.Do(s.r.ctx, func() { list, err = s.r.catalog.BlockList(path) }); doErr != nil {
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

// awaited tells whether a peer has yet to acknowledge a path, or may be fetching an offer of it.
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

// rememberList remembers the block list of the agreed file at path, which is about to be replaced.
func (r *Replica) rememberList(path string) {
	e := r.tree.Get(path)
	if !e.Live() || e.Kind != merkle.File || e.Size < transfer.MinOldList*merkle.MinBlock {
		return
	}
	if list, err := r.catalog.BlockList(path); err == nil && list.Size() == e.Size {
		r.oldLists.Add(path, e.Content, list, time.Now())
	}
}

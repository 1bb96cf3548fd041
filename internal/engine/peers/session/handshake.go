package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"resonate/internal/engine/state/loop"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file has the handshake, which decides whether two nodes may sync, and under which folder ID.
//
// Each side sends a Hello and checks the other's. Both then compute the common folder ID from the two hellos, and send
// it in an Accept. A node stores the ID only if both have named the same one. If another handshake gets in the way,
// this one fails with errRetry, and the nodes reconnect.

// handshakeTime bounds the exchange of hellos.
const handshakeTime = 10 * time.Second

// handshake exchanges hellos, checks them, and agrees on the folder ID.
func (s *Manager) handshake(ctx context.Context, p *Peer) (_ *syncproto.Hello, err error) {
	timer := time.AfterFunc(handshakeTime, func() { p.conn.Close() })
	defer func() {
		if !timer.Stop() && err != nil {
			err = fmt.Errorf("peer %s sent no greeting within %v: %w", p.ID.Short(), handshakeTime, err)
		}
	}()
	unread := s.unreadDirs()
	p.cluster = s.cluster
	mine, err := loop.Call(ctx, s.loop, func() (*syncproto.Hello, error) {
		err := cmp.Or(s.host.Paused(), s.host.CheckRoom(p))
		if p.shown = s.tree; err == nil && p.Guest {
			err = s.guests.prepare(p)
		}
		return s.hello(p, unread), err
	})
	if err != nil {
		return nil, err
	}
	theirs, err := exchange(p, mine, "hello")
	if err != nil {
		return nil, err
	}
	if err := s.checkHello(p, theirs); err != nil {
		return nil, err
	}
	p.onDisk.Store(mine.Local || theirs.Local)
	p.overlap = overlapOf(mine, theirs)
	return theirs, s.negotiateFolder(ctx, p, mine, theirs)
}

// exchange sends a message of the handshake, and returns the peer's, which must be of the same kind.
func exchange[M syncproto.Message](p *Peer, mine M, kind string) (none M, _ error) {
	if err := p.conn.Send(mine); err != nil {
		return none, err
	}
	m, err := p.receive()
	if err != nil {
		return none, err
	}
	switch m := m.(type) {
	case M:
		return m, nil
	case *syncproto.Bye:
		return none, p.bye(m)
	}
	return none, &protocolError{p.ID.Short(), fmt.Errorf("%T instead of %s: %w", m, kind, merkle.ErrFormat)}
}

// hello returns this node's Hello for p. unread names the top-level directories that this node, if it is new, has yet
// to read.
func (s *Manager) hello(p *Peer, unread []syncproto.DirTag) *syncproto.Hello {
	s.catalog.WriteAheadSeen(s.Knowledge())
	name := Name(s.folder)
	m := s.folder.Marker.Folder
	h := &syncproto.Hello{
		Protocol: syncproto.Protocol, Release: syncproto.Release, Node: s.self, Instance: s.boot,
		Name: name[:min(len(name), syncproto.MaxText)], Software: "resonate " + s.o.Version,
		Folder: syncproto.FolderID(m.ID), Shared: m.Shared, Highest: s.catalog.Highest(p.ID),
		Members: s.known(), Horizon: s.catalog.Horizon(), Root: p.shown.Root().State, SendsOnly: s.o.SendOnly, Lazy: s.o.Lazy, Site: s.o.Site,
		MergeQueries: true, Packed: true, ShortRoots: true,
		Time: time.Now().UnixMicro(), Local: p.onDisk.Load(), Unread: unread, Guest: s.o.Guest,
	}
	if p.Guest {
		s.guests.hello(h)
	}
	if m.Shared {
		h.SharedAt = m.Since.Unix()
	}
	p.helloCut, p.helloRoot = !h.Fit(), h.Root
	return h
}

// checkHello returns an error if the peer that has sent h must be refused. It also stores the peer's name and time.
func (s *Manager) checkHello(p *Peer, h *syncproto.Hello) error {
	switch {
	case h.Protocol != syncproto.Protocol:
		return fmt.Errorf("peer %s uses protocol %d, and this node %d: install the same version of resonate on both", p.ID.Short(), h.Protocol, syncproto.Protocol)
	case h.Node != p.ID:
		return &protocolError{p.ID.Short(), errors.New("the node ID in the greeting does not match the peer's key")}
	case h.Node == s.self && h.Instance == s.boot:
		return errors.New("peer is this node itself: remove that -peer")
	case h.Node == s.self:
		return errors.New("another running instance has this node's key: a node's state was copied; start one of them with -fresh")
	}
	p.Name = h.Name
	p.Skew.Heard(h.Time, time.Now())
	return cmp.Or(s.refusesPeer(p), s.Outdated.check(p, h), s.checkRoles(p, h))
}

// negotiateFolder agrees with the peer on the folder ID. A node adopts an ID only when both sides have accepted it, and
// proposes only one ID at a time, so that nodes that all meet at once end with the same ID.
func (s *Manager) negotiateFolder(ctx context.Context, p *Peer, mine, theirs *syncproto.Hello) error {
	id, err := loop.Call(ctx, s.loop, func() (reconcile.FolderID, error) { return s.proposeFolder(p, mine, theirs) })
	if err != nil {
		return err
	}
	defer s.loop.Post(func() { delete(s.adopting, p) })
	accept, err := exchange(p, &syncproto.Accept{Folder: syncproto.FolderID(id)}, "accept")
	if err != nil {
		return err
	}
	if reconcile.FolderID(accept.Folder) != id {
		return errRetry
	}
	if p.Guest {
		return nil
	}
	return s.loop.Try(ctx, func() error { return s.adoptFolder(id) })
}

// proposeFolder returns the folder ID for this node's Accept. If the ID has yet to be adopted, proposeFolder registers
// it in s.adopting, so that no concurrent handshake proposes another one.
func (s *Manager) proposeFolder(p *Peer, mine, theirs *syncproto.Hello) (reconcile.FolderID, error) {
	now := time.Now()
	f := s.folder.Marker.Folder
	other := reconcile.Folder{ID: reconcile.FolderID(theirs.Folder), Shared: theirs.Shared, Since: time.Unix(theirs.SharedAt, 0)}
	id, ok := reconcile.JoinFolders(f, other, now)
	if s.o.Guest {
		id, ok = other.ID, true
	}
	switch {
	case p.Guest:
		return f.ID, nil
	case f.Shared && f.ID == other.ID: // a handshake with another member may have adopted it since the hello
		return f.ID, nil
	case syncproto.FolderID(f.ID) != mine.Folder || f.Shared != mine.Shared:
		return id, errRetry // a concurrent handshake has changed the ID since the hello
	case !ok:
		return id, fmt.Errorf("peer %s shares another folder (ID %.8x, here %.8x): two folders that were already shared "+
			"cannot be merged; name the right -peer, or start one of the two with -fresh in an empty directory", p.ID.Short(), other.ID, f.ID)
	case f.Shared && f.ID == id:
		return id, nil
	}
	for _, negotiated := range s.adopting {
		if negotiated != id {
			return id, errRetry
		}
	}
	s.adopting[p] = id
	return id, nil
}

// adoptFolder saves id as the ID of the shared folder. Peers that know this folder by another ID have to reconnect.
func (s *Manager) adoptFolder(id reconcile.FolderID) error {
	f := &s.folder.Marker.Folder
	if f.Shared && f.ID == id {
		return nil
	}
	before, changed := *f, f.ID != id
	if changed && f.Shared {
		s.log.Warn("this folder was only just shared under another ID: merging it with the peer's", "before", fmt.Sprintf("%x", f.ID), "now", fmt.Sprintf("%x", id))
	}
	f.ID, f.Shared, f.Since = id, true, time.Now()
	err := s.folder.WriteMarker()
	if s.host.MarkerWritten(err); err != nil {
		*f = before
		return fmt.Errorf("write marker: %w", err)
	}
	if changed {
		for other := range s.Receivers() {
			other.Close(errRetry)
		}
	}
	return nil
}

// Name returns the name that the node of a folder sends in its hello. Users see its label instead.
func Name(f *folder.Folder) string {
	host, _ := os.Hostname()
	if f.Portable {
		host = "disk"
	}
	return host + ":" + filepath.Base(f.Root.Name())
}

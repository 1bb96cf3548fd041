// Package fakepeer gives the tests of the engine's packages peers that have no replica behind them. It is apart
// from package fixture, which the tests of packages below session import.
package fakepeer

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"resonate/internal/engine/disk/postponed"
	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/transfer"
	"resonate/internal/test/fixture"
	"resonate/merkle"
	"resonate/syncproto"
)

// Sessions returns a session manager without peers.
func Sessions(t testing.TB, f *fixture.Fixture) *session.Manager {
	t.Helper()
	m := session.New(session.Options{
		Context: t.Context(), Folder: f.Folder, Catalog: f.Catalog, Loop: f.Loop, Log: f.Log,
		Waiting:  postponed.New(f.Folder, &f.Catalog.Tree, f.Log),
		Problems: f.Problems, Receiver: transfer.NewReceiver(t.Context(), transfer.Options{Folder: f.Folder, History: f.History}),
	})
	if err := m.LoadMembers(); err != nil {
		t.Fatal(err)
	}
	return m
}

// Add adds a connected member that serves files, and sends no messages. The first letter of its name is its ID.
func Add(m *session.Manager, name string, files Files) *session.Peer {
	p := &session.Peer{ID: merkle.NodeID{name[0]}, Name: name, Link: link{}, Source: files.Source()}
	m.Peers()[p.ID], m.SeenByMembers()[p.ID] = p, nil
	return p
}

type link struct{ session.Link }

func (link) RTT() time.Duration { return time.Millisecond }

// Files are the contents that a peer has, by path.
type Files map[string]string

// Source returns a source whose block streams serve the files.
func (f Files) Source() *transfer.Source {
	open := func() (io.ReadWriteCloser, error) {
		local, remote := net.Pipe()
		go func() {
			defer remote.Close()
			_ = syncproto.Serve(remote, f) // it ends when the stream is closed
		}()
		return local, nil
	}
	return transfer.NewSource(transfer.Link{Open: open, RTT: link{}.RTT, Plain: func() bool { return true }, Cancel: func(error) {}})
}

// List implements syncproto.Source.
func (f Files) List(path string, content merkle.Hash) (merkle.BlockList, error) {
	blocks, _, err := merkle.Split(strings.NewReader(f[path]), nil)
	if err == nil && blocks.Root() != content {
		return nil, syncproto.ErrGone
	}
	return blocks, err
}

// OpenContent implements syncproto.Source.
func (f Files) OpenContent(path string, content merkle.Hash) (syncproto.Content, error) {
	if _, err := f.List(path, content); err != nil {
		return nil, err
	}
	return openFile{strings.NewReader(f[path])}, nil
}

type openFile struct{ *strings.Reader }

func (openFile) Close() error { return nil }

package mountlock

import (
	"context"
	"errors"
	"testing"

	"resonate/internal/engine/peers/replication"
	"resonate/internal/engine/state/pathview"
	"resonate/internal/test/fakepeer"
	"resonate/internal/test/fixture"
	"resonate/syncproto"
)

// A workHost reports the same work for ever. It ends a wait that has asked for that many times.
type workHost struct {
	Host
	pathview.View
	work   pathview.Flags
	asked  int
	giveUp context.CancelFunc
}

func (*workHost) Observe(...string)  {}
func (*workHost) SkipWait(...string) {}

func (h *workHost) Paths() pathview.View { return h }

func (h *workHost) Flags(string) pathview.Flags {
	if h.asked++; h.asked == 20 {
		h.giveUp()
	}
	return h.work
}

func TestFsyncWaitsOnlyForWhatCanArrive(t *testing.T) {
	for _, row := range []struct {
		name               string
		work               pathview.Flags
		peer, equal, waits bool
	}{
		{name: "without a peer"},
		{name: "the peer has the file", peer: true, equal: true},
		{name: "the peer lacks it", peer: true, waits: true},
		{name: "the change is not published yet", work: pathview.Changed, peer: true, equal: true, waits: true},
		{name: "the change needs approval", work: pathview.Held, peer: true},
	} {
		t.Run(row.name, func(t *testing.T) {
			f := fixture.New(t)
			f.Sync("f", "content")
			sessions := fakepeer.Sessions(t, f)
			tracker := replication.New(f.Folder.Marker.Node, f.Catalog, f.Loop, sessions, nil)
			if row.peer {
				p := fakepeer.Add(sessions, "peer", nil)
				if err := tracker.Handle(p, &syncproto.CopyAnswer{ID: 1, Complete: true}); err != nil {
					t.Fatal(err)
				}
				if row.equal {
					p.Root = f.Catalog.Tree.Root().State
				}
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			set, _, _ := fakepeer.OpenBarrier(t)
			m := New(Config{
				Folder: f.Folder, Catalog: f.Catalog, Loop: f.Loop, Sessions: sessions, Barriers: set,
				Replication: tracker, Host: &workHost{work: row.work, giveUp: cancel},
			})
			if err := m.Load(); err != nil {
				t.Fatal(err)
			}
			defer m.Close()
			if err := m.AwaitSyncLevel(ctx, []string{"f"}, ReachPeer); errors.Is(err, context.Canceled) != row.waits || !row.waits && err != nil {
				t.Errorf("got %v, want it to wait: %v", err, row.waits)
			}
		})
	}
}

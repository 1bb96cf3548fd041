package replica

import (
	"testing"
	"time"

	"resonate/internal/test/level"
	"resonate/merkle"
	"resonate/syncproto"
)

// hangs is a Source whose disk does not answer before the channel is closed.
type hangs struct{ asked, over chan struct{} }

func (h hangs) OpenContent(string, merkle.Hash) (syncproto.Content, error) {
	select {
	case h.asked <- struct{}{}:
	default:
	}
	<-h.over
	return nil, syncproto.ErrGone
}

func (h hangs) List(path string, content merkle.Hash) (merkle.BlockList, error) {
	_, err := h.OpenContent(path, content)
	return nil, err
}

func TestFileComesFromAnotherPeerIfItsAnnouncerHangs(t *testing.T) {
	level.E2E(t)
	for name, size := range map[string]int{"one block": 20 << 10, "long": 4 << 20, "long, without a list": 12 << 20} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			want := tree{"f": noise(6, size)}
			a, b := startNode(t, "a", want), newNode(t, "b", nil)
			until(t, "f is agreed", func() bool { return a.entry("f") != nil })
			b.tune = func(r *Replica) { r.backlog.transfers.Silence = 300 * time.Millisecond }
			b.start()
			l := newLiar(b, 0x11)
			disk := hangs{make(chan struct{}, 1), make(chan struct{})}
			l.serve(disk)
			t.Cleanup(func() { close(disk.over) })
			l.meet()
			said := syncproto.Announcement{Path: "f", Entry: a.entry("f")}
			if size < 10<<20 {
				said.Blocks = blocksOf(t, want["f"])
			}
			l.tells(said)
			<-disk.asked
			connect(a, b)
			holds(t, want, a, b)
			b.inLoop(func(r *Replica) {
				honest, mute := r.peers[a.replica().self], r.peers[l.id]
				if got := r.backlog.fetcher.Rank([]*peer{honest, mute}); len(got) != 2 || got[0] != honest {
					t.Error("who hangs is asked first for the next file, too")
				}
			})
		})
	}
}

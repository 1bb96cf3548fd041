package replica

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"resonate/locking"
	"resonate/merkle"
	"resonate/syncproto"
)

// between are two sites of two nodes each, all of which are connected.
type between struct {
	nodes []*node
	lines []*wire // from site to site
	wires []*wire // all

	speakers []*node // one for each site
}

// twoSites starts two sites of two nodes each.
func twoSites(t *testing.T) *between {
	b := &between{}
	for i := range 4 {
		n := newNode(t, fmt.Sprintf("%c%d", 'a'+i/2, i%2), nil)
		n.o.Site = string(rune('a' + i/2))
		n.tune = func(r *Replica) { r.sessions.Patience = time.Hour } // however busy this machine is
		n.start()
		b.nodes = append(b.nodes, n)
	}
	for i, x := range b.nodes {
		for j, y := range b.nodes[:i] {
			w := newWire(x, y)
			if i/2 != j/2 {
				w.rtt = 40 * time.Millisecond
				b.lines = append(b.lines, w)
			}
			b.wires = append(b.wires, w)
			w.restore()
		}
	}
	until(t, "one node speaks for each site, and all know", func() bool {
		b.speakers = b.finalSpeakers()
		return b.speakers != nil
	})
	return b
}

// finalSpeakers returns the speaker of each site, or nil while the choice may still change: until each node knows all
// its lines and the standing of all others, a better node may be about to replace a speaker.
func (b *between) finalSpeakers() (speakers []*node) {
	var agreed map[merkle.NodeID]syncproto.Site
	for _, n := range b.nodes {
		seen := make(map[merkle.NodeID]syncproto.Site)
		var own syncproto.Site
		var stable bool
		n.inLoop(func(r *Replica) {
			own, stable = r.sessions.Rank()
			seen[r.self] = own
			for _, p := range r.peers {
				seen[p.ID] = p.Rank
			}
			stable = own.Nodes == 2 && own.Away > 0 && stable
		})
		if !stable || agreed != nil && !maps.Equal(agreed, seen) {
			return nil
		}
		if agreed = seen; own.Speaks {
			speakers = append(speakers, n)
		}
	}
	if len(speakers) != 2 || speakers[0].o.Site == speakers[1].o.Site {
		return nil
	}
	return speakers
}

// crossed returns how many bytes of blocks went from site to site.
func (b *between) crossed() (sum int64) {
	for _, w := range b.lines {
		sum += w.blocks.Load()
	}
	return sum
}

// TestContentCrossesOnce has a long file and small ones reach four nodes in two sites.
func TestContentCrossesOnce(t *testing.T) {
	t.Parallel()
	b := twoSites(t)
	const size = 1 << 20
	want := tree{"long": noise(1, size)}
	for i := range 5 {
		want[fmt.Sprintf("d/%d", i)] = noise(byte(i+2), 40<<10)
	}
	for i, n := range b.nodes { // whoever speaks
		part := tree{}
		for p, c := range want {
			part[fmt.Sprintf("%d/%s", i, p)] = c[i:]
		}
		before := b.crossed()
		part.write(t, n.dir)
		until(t, "all have it", func() bool {
			for _, m := range b.nodes {
				if m.status().State != "in sync" || m.status().Roots != b.nodes[0].status().Roots || m.status().Files != (i+1)*len(want) {
					return false
				}
			}
			return true
		})
		if got, most := b.crossed()-before, int64(size+5*40<<10)*21/20; got > most {
			t.Errorf("%d bytes of blocks from site to site after a change at %s, want at most %d", got, n.name, most)
		}
	}
}

// of returns the node that speaks for a site, and the other one.
func (b *between) of(site string) (speaker, other *node) {
	for _, n := range b.nodes {
		if n.o.Site != site {
			continue
		}
		if slices.Contains(b.speakers, n) {
			speaker = n
		} else {
			other = n
		}
	}
	return speaker, other
}

// holds tells whether the file at a path has a content.
func (n *node) holds(p, content string) bool {
	got, err := os.ReadFile(n.path(p))
	return err == nil && string(got) == content
}

// TestNextSpeaks ends the node that speaks for a site: the other one does from then on.
func TestNextSpeaks(t *testing.T) {
	t.Parallel()
	b := twoSites(t)
	speaker, other := b.of("a")
	speaker.kill()
	tree{"f": "f"}.write(t, other.dir)
	x, y := b.of("b")
	for _, n := range []*node{x, y} {
		until(t, n.name+" has it", func() bool { return n.holds("f", "f") })
	}
	tree{"g": "g"}.write(t, y.dir)
	until(t, other.name+" has it", func() bool { return other.holds("g", "g") })
}

// TestNewestPastWhoSpeaks has the node fetch nothing that speaks for a site: who has a lock there gets the newest
// version all the same.
func TestNewestPastWhoSpeaks(t *testing.T) {
	t.Parallel()
	b := twoSites(t)
	_, author := b.of("a")
	full, locker := b.of("b")
	full.on("fetch.complete", func() error { return syscall.ENOSPC })
	long := noise(1, 1<<20)
	author.move("f", long)
	scope := locking.Scope{Kind: locking.OnePath, Path: "f"}
	until(t, "the newest version is here under the lock", func() bool { // a peer that is too busy to answer is not waited for
		if err := locker.replica().AwaitNewest(t.Context(), scope, &locking.Grant{Unknown: true}); err != nil {
			t.Fatal(err)
		}
		return locker.holds("f", long)
	})
}

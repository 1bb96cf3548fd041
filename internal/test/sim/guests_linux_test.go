package sim

import (
	"fmt"
	"io"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/folder"
	"resonate/internal/network/members"
	"resonate/merkle"
	"resonate/syncproto"
)

// TestRandomGuests adds guests to the scripts of TestRandomClusters. The judge knows nothing of what their users do.
func TestRandomGuests(t *testing.T) { searchSeeds(t, drawGuests, runsOr(5)) }

// A guest is a machine that the first node admits read-only.
type guest struct {
	*node
	// A rogue runs as a full member would. It is never notified that it is a guest, and it sends every kind of message.
	rogue   bool
	lines   []*cable
	written map[string]bool // the lines that its user has written, and has not done away with
}

// guestWord begins each word that a guest's user writes.
const guestWord = "guest"

// addGuest starts a guest. With "one" it reaches only the last node, once it has joined.
func (c *cluster) addGuest(s step) {
	nodes, cables, disturbed := c.nodes, c.cables, c.ledger.disturbed
	c.nodes = nil // so that it gets no cables
	c.addNode(s)
	g := &guest{node: c.nodes[0], rogue: s.has("rogue"), written: make(map[string]bool)}
	c.nodes, c.cables, c.ledger.disturbed, c.guests = nodes, cables, disturbed, append(c.guests, g)
	if s.has("one") {
		nodes = nodes[len(nodes)-1:]
	}
	for _, n := range nodes {
		w := &cable{a: n, b: g.node, guest: g, delay: nearDelay + upTo(nearDelay+c.lag)}
		g.lines = append(g.lines, w)
		c.running.Go(func() { w.run(c.ctx) })
	}
	c.running.Go(func() {
		for sleep(c.ctx.Done(), upTo(redialTime)) && !g.join() {
		}
	})
}

func (c *cluster) guest(name string) *guest {
	if i := slices.IndexFunc(c.guests, func(g *guest) bool { return g.name == name }); i >= 0 {
		return c.guests[i]
	}
	return nil
}

// join does what package node does for a read-only invitation, and reports whether that has worked.
func (g *guest) join() bool {
	host := g.c.nodes[0]
	if !g.daemon.serving || !host.daemon.serving || time.Now().Before(host.ailingUntil) {
		return false
	}
	key, theirs := g.daemon.replica.Members().Key(), host.daemon.replica.Members()
	inviter := host.daemon.replica
	admit := func(s *members.Set) (bool, error) {
		return s.AdmitGuest(0, inviter.GuestArrival(), key, g.name, nil, "", time.Now())
	}
	if !host.changeMembers(admit) {
		return false
	}
	if g.rogue {
		return true
	}
	defer g.restart(0)
	return g.changeMembers(func(s *members.Set) (bool, error) {
		list, _ := members.Decode(theirs.EncodeFor(key.ID()))
		if _, err := s.Admit(theirs.Key(), "", time.Now()); err != nil {
			return false, err
		}
		return s.Merge(list)
	})
}

func (n *node) changeMembers(change func(*members.Set) (bool, error)) (done bool) {
	d := n.daemon
	d.on(func() {
		done = d.replica.ChangeMembers(d.ctx, func(s *members.Set) error { _, err := change(s); return err }) == nil && !d.killed
	})
	return done
}

func (g *guest) restart(down time.Duration) {
	g.stayDown(down)
	g.daemon.serving = false
	g.daemon.stop()
}

// isTrustedBy reports whether a member knows the key of g, which is nil for another member.
func (g *guest) isTrustedBy(n *node) bool {
	return g == nil || n.daemon.replica.Members().IsGuest(members.ID(g.daemon.replica.Node())) && (g.rogue || g.daemon.replica.IsGuest())
}

// do takes a step at a guest.
func (g *guest) do(s step) {
	g.c.note("%s: %s", g.name, s)
	d := g.daemon
	switch v, isVerb := verbs[s.verb]; {
	case g.c.feature != nil && g.featureStep(s):
	case isVerb:
		if v.twoPaths {
			s.args = []string{s.arg(0), filepath.Join(g.dir, s.arg(1))}
		}
		before := list(g.dir).lines()
		_ = v.do(filepath.Join(g.dir, s.arg(0)), s) // a step that fails does nothing
		after := list(g.dir).lines()
		maps.DeleteFunc(g.written, func(line string, _ bool) bool { return before[line] && !after[line] })
		for line := range after {
			if !before[line] && strings.Contains(line, guestWord) {
				g.written[line] = true
			}
		}
	case s.verb == "stop":
		g.restart(duration(s.arg(0)))
	case s.verb == "cut":
		for _, w := range g.lines {
			w.cut(duration(s.arg(0)))
		}
	case s.verb == "revert":
		if d.serving {
			d.on(func() { _, _ = d.replica.Revert(d.ctx, nil) }) // the judge sees what is left
		}
	default:
		panic(misspelling("no such step"))
	}
}

// judge checks that nothing of a guest has reached the members. One that is no rogue, and is not away, must have their
// tree, their files where it holds no change, and all that its user has written.
func (g *guest) judge(files listing) {
	c := g.c
	for line := range files.lines() {
		if strings.Contains(line, guestWord) {
			c.fail("intruded", "the members have the line %q", line)
		}
	}
	for _, n := range c.nodes {
		if !n.daemon.serving {
			continue
		}
		list := n.daemon.replica.Members().List()
		if len(list) != len(c.nodes) || slices.ContainsFunc(list, func(m members.Member) bool { return m.Forgotten || m.Name == guestWord }) {
			c.fail("intruded", "%s has the members %v", n.name, list)
		}
	}
	if g.rogue || len(c.Faults) > 0 || slices.ContainsFunc(g.lines, func(w *cable) bool { return w.downTime() > agreeWithin }) {
		return
	}
	for begun := time.Now(); ; time.Sleep(restTime / 4) {
		err := g.differs(files)
		if err == nil {
			break
		}
		if time.Since(begun) > 2*agreeWithin {
			c.fail("behind", "%v", err)
			return
		}
	}
	kept := list(g.dir).lines()
	maps.Copy(kept, list(filepath.Join(g.dir, folder.StateDir, "history")).lines())
	for _, line := range slices.Sorted(maps.Keys(g.written)) {
		if !kept[line] {
			c.fail("lost", "%s has the line %q neither in its folder nor in its history", g.name, line)
		}
	}
}

// differs returns how a guest differs from the members, or nil.
func (g *guest) differs(files listing) error {
	s := g.status()
	if want := g.c.nodes[0].status().Roots; s.State != "in sync" || s.Roots != want {
		return fmt.Errorf("%s is %q, with the members' content: %v, and state: %v%s", g.name, s.State, s.Roots.Content == want.Content, s.Roots == want, troubles(s))
	}
	got := list(g.dir)
	for _, path := range got.differences(files) {
		explained := path == ""
		for _, h := range s.Held {
			explained = explained || folder.Below(h.Path)(path) || folder.Below(path)(h.Path)
		}
		if !explained {
			return fmt.Errorf("%s has %v at %s, and the members have %v", g.name, got[path], path, files[path])
		}
	}
	return nil
}

// tamper returns the control stream for a rogue's end of a session. It hides from the rogue what it is, acknowledges
// its changes, and adds messages of its own.
func (g *guest) tamper(l *link) io.ReadWriteCloser {
	local, remote := net.Pipe()
	rogue, member := syncproto.NewConn(remote), syncproto.NewConn(l.control)
	var root syncproto.Root
	relay := func(from, to *syncproto.Conn, keep func(syncproto.Message) bool) {
		defer to.Close()
		for {
			m, err := from.Receive()
			if err != nil || keep(m) && to.Send(m) != nil {
				return
			}
		}
	}
	g.c.running.Go(func() {
		relay(member, rogue, func(m syncproto.Message) bool {
			switch m := m.(type) {
			case *syncproto.Hello:
				m.Guest, m.SendsOnly, m.MergeQueries = false, false, true
				root.Members = m.Members
			case *syncproto.Members:
				return false
			}
			return true
		})
	})
	g.c.running.Go(func() {
		relay(rogue, member, func(m syncproto.Message) bool {
			switch m := m.(type) {
			case *syncproto.Hello:
				m.Highest, m.Lazy, m.Site = 1<<60, oneIn(2), "x"
			case *syncproto.Accept:
				g.c.running.Go(func() {
					if sleep(l.ctx.Done(), upTo(3*time.Second)) {
						for _, m := range g.forgeries(l, root.Members) {
							_ = member.Send(m) // the session may have ended
						}
					}
				})
			case *syncproto.Announcements:
				for _, a := range m.List {
					_ = rogue.Send(&syncproto.Ack{Seqs: []uint64{a.Seq}})
				}
			}
			return true
		})
	})
	return local
}

// forgeries returns a message of each kind, such that it would do harm if a member sent it.
func (g *guest) forgeries(l *link, known []syncproto.Known) []syncproto.Message {
	const late = 1 << 59
	victim, self := l.Peer(), l.other.Peer()
	all := merkle.Vector{}.With(victim, late).With(self, late)
	gone := &merkle.Entry{Kind: merkle.Tombstone, Version: merkle.Version{Vector: all, Author: victim, Stamp: late}}
	paths := []string{"a", "b"}
	g.changeMembers(func(s *members.Set) (bool, error) { return s.Rename(members.ID(victim), guestWord, time.Now()) })
	return []syncproto.Message{
		&syncproto.Members{Set: l.own.replica.Members().Encode()},
		&syncproto.Batch{Stamp: late},
		&syncproto.Announcements{List: []syncproto.Announcement{{Seq: late, Path: "a", Entry: gone}}},
		&syncproto.Batch{Stamp: late, End: true},
		&syncproto.Move{Seq: late, From: "b", To: guestWord, Author: self, Stamp: late},
		&syncproto.RemoveAll{Seq: late, Path: "b", Author: self, Stamp: late},
		&syncproto.Root{Members: append(known, syncproto.Known{Node: self, Seen: all}), Horizon: all, Hub: self},
		&syncproto.Offer{Path: guestWord, Name: merkle.Hash{1}, Size: 1 << 30},
		&syncproto.Site{IsGateway: true, Relays: true, Sites: 9},
		&syncproto.Loan{ID: 1, Step: syncproto.LoanAsked, Paths: paths},
		&syncproto.MergeQuery{ID: 1, Path: "a"},
		&syncproto.Total{Files: 9, Bytes: 9},
		&syncproto.Audience{Nodes: []merkle.NodeID{victim}},
		&syncproto.CopyQuery{ID: late, Path: "a", Await: &all, Fetch: true},
		&syncproto.EntryQuery{ID: late, Paths: paths},
		&syncproto.CopyAnswer{ID: 1, Complete: true},
		&syncproto.Shortfall{Blocked: guestWord},
		&syncproto.Notices{Wanted: true, Asking: true, List: []syncproto.Notice{{Path: "a"}}},
		&syncproto.Undelete{Paths: paths},
		&syncproto.Barrier{ID: late, Fence: true},
		&syncproto.Barrier{ID: 1, Passed: true},
		&syncproto.Expand{Seq: 1},
		&syncproto.Ack{Seqs: []uint64{late}},
		&syncproto.AskEntries{Paths: paths},
		&syncproto.AskSubtrees{Paths: paths},
		&syncproto.Levels{},
		&syncproto.Accept{},
		&syncproto.Hello{Node: victim},
	}
}

// drawGuests returns a script of TestRandomClusters with a guest and a rogue. Their users repeat steps of the members'
// users. The guest is often away for a whole round, so that the members drop their tombstones.
func drawGuests(seed uint64, without []string) script {
	a := newAuthor(seed, append(without, "restore", "copy", "folds", "fat", "many", "huge"))
	drawn := a.script(seed).Lines
	var deeds []step
	for _, line := range drawn {
		if _, tail, ok := strings.Cut(line, ":"); ok && verbs[parseStep(tail).verb].do != nil {
			deeds = append(deeds, parseStep(tail))
		}
	}
	a.lines = nil
	joined, idle, from := false, a.oneIn(3), pick(a, 0, len(drawn)/3, len(drawn)/2) // a late guest meets tombstones
	for i, line := range drawn {
		if !joined && i >= from && !strings.HasPrefix(line, "cluster") && !strings.HasPrefix(line, "node") {
			a.say("guest Q", a.maybe(3, "one"))
			a.say("guest R rogue", a.maybe(3, "one"))
			joined = true
		}
		if joined && len(deeds) > 0 && a.oneIn(3) {
			s, who := pick(a, deeds...), pick(a, "Q:", "R:")
			if verbs[s.verb].writes {
				s.args = slices.Concat([]string{s.arg(0), fmt.Sprint(guestWord, i)}, s.args[2:])
			}
			if who != "Q:" || !idle {
				a.say(who, s.String())
			}
		}
		if joined && a.oneIn(20) {
			a.say("Q:", pick(a, "stop", "cut"), a.upTo(pick(a, time.Second, 20*time.Second)))
		}
		if a.say(line); joined && line == "agree" && a.oneIn(3) {
			a.say("Q: cut 1h")
		} else if joined && line == "agree" {
			a.say("Q: cut 1ms")
		}
	}
	a.say("Q: cut 1ms")
	a.say("agree")
	a.say("Q: revert")
	a.say("agree")
	return script{seed, a.lines}
}

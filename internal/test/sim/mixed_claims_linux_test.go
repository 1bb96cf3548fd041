package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/replica"
	"resonate/internal/node/storesync"
	"resonate/internal/ui/health"
	"resonate/merkle"
)

// This file compares what the nodes of a mixed cluster say with their disks.

// agree is cluster.agree for a mixed cluster. With all, each node then keeps everything, and the folders must be equal.
func (m *census) agree(all bool) {
	c := m.c
	c.awaitCalm()
	m.judgeAtRest(false)
	if !all || len(c.Faults) > 0 {
		return
	}
	for _, n := range c.nodes {
		n.keepAll()
	}
	m.judgeAtRest(true)
	for _, n := range c.nodes[1:] {
		c.checkEqual(n, c.nodes[0], c.nodes[0].view(""))
	}
}

func (m *census) judgeAtRest(all bool) {
	c := m.c
	err := m.awaitRest(all)
	m.countWith()
	if err != nil {
		c.failAt("restless", c.troubledPath(), "%v", err)
	}
	m.followRenames()
	disks := make(map[*node]listing)
	for _, n := range c.nodes {
		disks[n] = n.files()
	}
	for _, n := range c.nodes {
		c.checkWhole(disks[n])
		n.checkInSync(disks)
		n.checkPresence(disks)
		n.checkUnsent(true)
		m.stock(n).widened = time.Time{}
	}
}

func (m *census) followRenames() {
	for _, n := range m.c.nodes {
		if m.dirMoved {
			n.readSelection()
		}
	}
}

// stuckTime is how long nodes that report a problem or a hold get to resolve it by themselves.
const stuckTime = 8 * time.Second

// awaitRest waits until the nodes send nothing, and are in sync or say why not. With all, users approve what is held,
// and the nodes must be in sync.
func (m *census) awaitRest(all bool) error {
	var before uint64
	time.Sleep(restTime)
	for begun := time.Now(); ; time.Sleep(restTime + time.Since(begun)/8) {
		var sent uint64
		var err error
		explained := false
		for _, n := range m.c.nodes {
			if n.daemon.store != nil {
				_ = n.withStore((*storesync.Store).Sync) // it fails for files that this node does not keep
				sent += uint64(m.c.bucket.writes)
			}
			s := n.status()
			if all && len(s.Held) > 0 {
				n.order(step{"approve", wordsOf(s.Held, func(h control.Held) string { return h.Path })})
			}
			if all && strings.Contains(troubles(s), "content is lost") {
				n.acceptLost()
			}
			if s.State != "in sync" {
				err = errors.Join(err, fmt.Errorf("%s is %q%s", n.name, s.State, troubles(s)))
			}
			sent += s.MessagesSent
			explained = explained || s.State != "in sync" && troubles(s) != ""
		}
		stuck := explained && !all && time.Since(begun) > stuckTime
		if sent == before && err == nil || stuck {
			return nil
		}
		if time.Since(begun) > agreeWithin || len(m.c.Faults) > 0 {
			return errors.Join(err, fmt.Errorf("%d messages since the last look", sent-before))
		}
		before = sent
	}
}

// peersIn returns the running nodes that a status lists as connected.
func (c *cluster) peersIn(s control.Status) (peers []*node) {
	for _, n := range c.nodes {
		if slices.ContainsFunc(s.Peers, func(p control.Peer) bool { return p.State == "connected" && n.hasID(p.ID) }) {
			peers = append(peers, n)
		}
	}
	return peers
}

func (n *node) hasID(id string) bool {
	return n.daemon.serving && n.daemon.replica.Node().String() == id
}

// checkInSync judges a status at rest. The state "in sync" allows the differences that a send-only or receive-only
// node lists. A green verdict allows none.
func (n *node) checkInSync(disks map[*node]listing) {
	s := n.status()
	if s.State != "in sync" {
		return
	}
	green, peers := health.OfStatus(s).Level == health.Good, n.c.peersIn(s)
	for _, peer := range peers {
		theirs := peer.status()
		for _, path := range disks[n].differences(disks[peer]) {
			leftOut := func(n *node) bool {
				return n.ignores(path) || disks[n][path] == file{} && (n.lazy || n.selection.LeavesOut(path, false))
			}
			if leftOut(n) || leftOut(peer) || !green && (listsDifference(s, path) || listsDifference(theirs, path)) {
				continue
			}
			n.c.failAt("untrue", path, "%s is in sync (green: %v) with %v at %s, and %s has %v",
				n.name, green, disks[n][path], path, peer.name, disks[peer][path])
			return
		}
	}
	for _, path := range slices.Sorted(maps.Keys(disks[n])) {
		shared := slices.ContainsFunc(n.c.nodes, func(p *node) bool { return p != n && disks[p][path] == disks[n][path] })
		if green && !shared && !n.ignores(path) && n.daemon.store == nil {
			n.c.failAt("green", path, "%s is green, and has the only copy of %s", n.name, path)
			return
		}
	}
}

func listsDifference(s control.Status, path string) bool {
	return slices.ContainsFunc(s.Held, func(h control.Held) bool { return within(path, h.Path) }) ||
		slices.ContainsFunc(s.Untaken, func(u control.UnappliedChange) bool { return within(path, u.Path) })
}

// checkPresence wants "resonate why" to be right about who stores each file, here and at the peers.
func (n *node) checkPresence(disks map[*node]listing) {
	if len(n.c.Faults) > 0 {
		return
	}
	for _, path := range n.treePaths(false) {
		why := n.why(path)
		changed := func(n *node) bool { return n.read(path) != disks[n][path].content } // a cache is trimmed at any time
		if why.Synced == nil || why.Synced.Kind != "file" || slices.ContainsFunc(n.c.nodes, changed) {
			continue
		}
		stores := func(n *node) bool { return !n.ignores(path) && hashOf(disks[n][path]) == why.Synced.Hash }
		mayBeFreed := stores(n) && n.selection.LeavesOut(path, false) && why.Recorded != nil // so it is no copy
		if stores(n) != (why.NotStored == "" || mayBeFreed) {
			n.c.failAt("presence", path, "%s has %v at %s, and says %q: %q", n.name, disks[n][path], path, why.State, why.NotStored)
		}
		for _, peer := range n.c.nodes {
			counted := slices.ContainsFunc(why.Peers, func(p control.PeerHas) bool { return p.Has == "yes" && peer.hasID(p.ID) })
			if counted && !stores(peer) && len(why.Incoming) == 0 { // else it has a later version
				n.c.failAt("presence", path, "%s says that %s stores %s, and that has %v", n.name, peer.name, path, disks[peer][path])
			}
		}
	}
}

func hashOf(f file) string {
	blocks, _, _ := merkle.Split(strings.NewReader(f.content), nil) // a string can be read
	root := blocks.Root()
	return fmt.Sprintf("%x", root[:])
}

// ask runs a command that waits, and reports whether it has succeeded.
func (n *node) ask(command func(*replica.Replica, context.Context) error) bool {
	d := n.daemon
	return n.call(func(ctx context.Context, r *replica.Replica) error {
		ctx, cancel := context.WithTimeout(ctx, waitTime)
		defer cancel()
		return command(r, ctx)
	}) && d.serving
}

// noticeTime is how long a daemon that is not asked may take to notice a change.
const noticeTime = time.Second

// judgeStatus wants the peers of a node that is "in sync" to have what its user has written.
func (n *node) judgeStatus(step) {
	defer n.checkUnsent(false)
	n.c.mixed.followRenames()
	if s := n.status(); s.State == "in sync" {
		for _, peer := range n.c.peersIn(s) {
			n.checkDelivered("status at "+n.name, peer, time.Now().Add(-noticeTime))
		}
	}
}

// judgeWait wants a successful wait to have delivered the users' earlier work, in both directions.
func (n *node) judgeWait(step) {
	begun, before := time.Now(), n.c.peersIn(n.status())
	if !n.ask(func(r *replica.Replica, ctx context.Context) error { return r.Wait(ctx, "") }) {
		return
	}
	n.c.mixed.followRenames()
	for _, peer := range n.c.peersIn(n.status()) {
		if slices.Contains(before, peer) && peer.mode != replica.Send {
			n.checkDelivered("wait at "+n.name, peer, begun)
			peer.checkDelivered("wait at "+n.name, n, begun.Add(-noticeTime))
		}
	}
}

// checkDelivered wants a peer to have the lines that the node's user has written up to a time, where it keeps them.
func (n *node) checkDelivered(claim string, peer *node, upTo time.Time) {
	m, files, theirs := n.c.mixed, n.files(), peer.onDisk().lines()
	if m.stock(n).widened.After(upTo) || m.stock(peer).widened.After(upTo) {
		return
	}
	for _, path := range slices.Sorted(maps.Keys(files)) {
		if n.ignores(path) || !peer.wants(path) || m.isMoved(files[path]) {
			continue
		}
		for line := range (listing{path: files[path]}).lines() {
			d := n.c.ledger.owed[line]
			due := d != nil && d.node == n && !d.at.After(upTo) && !slices.Contains(m.fate(line).withdrawn, peer)
			if due && !theirs[line] {
				n.c.failAt("early", path, "%s says in sync, and %s lacks %v at %s of %s", claim, peer.name, files[path], path, n.name)
				return
			}
		}
	}
}

func (n *node) judgeMajority(s step) {
	known := 1
	for _, p := range n.status().Peers {
		if slices.ContainsFunc(n.c.nodes, func(peer *node) bool { return peer.mode != replica.Send && peer.hasID(p.ID) }) {
			known++
		}
	}
	n.checkMajority(s, known, func(r *replica.Replica, ctx context.Context) error {
		return r.WaitMajority(ctx, s.arg(0))
	})
}

// judgeFsync is fsync in a mount with -publish majority. It may ask a lazy voter to download the file.
func (n *node) judgeFsync(s step) {
	if d := n.daemon; d.lockService != nil {
		for _, voter := range n.c.nodes {
			voter.demands = true
		}
		n.checkMajority(s, len(d.lockService.Status().Voters), func(r *replica.Replica, ctx context.Context) error {
			return r.AwaitSyncLevel(ctx, []string{s.arg(0)}, replica.ReachMost)
		})
	}
}

// checkMajority wants a file that the user has just saved on more than half of so many disks, if a command succeeds.
func (n *node) checkMajority(s step, of int, command func(*replica.Replica, context.Context) error) {
	path, begun := s.arg(0), time.Now()
	t, _ := parseText(n.read(path))
	line := t.lines()[0]
	if d := n.c.ledger.owed[line]; d == nil || d.node != n || n.ignores(path) || !n.ask(command) {
		return
	}
	disks := 1
	for _, peer := range n.c.nodes {
		if peer != n && (peer.onDisk().lines()[line] || peer.lazy && peer.evicted.After(begun)) {
			disks++
		}
	}
	if 2*disks <= of && n.read(path) == t.String() {
		n.c.failAt("minority", path, "%s: %s has succeeded with %d of %d copies", n.name, s, disks, of)
	}
}

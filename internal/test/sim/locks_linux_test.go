package sim

import (
	"context"
	"slices"
	"time"

	"resonate/locking"
	"resonate/locking/lockservice"
	"resonate/locking/quorum"
)

// A grant is an explicit lock that a user holds, on a path and all below it.
type grant struct {
	node   *node
	daemon *daemon
	scope  locking.Scope
	lock   *lockservice.Lock
	table  quorum.TableID // nodes that have not met yet have a table each
	newest bool           // the node has fetched what the lock brings, so its user may begin
}

const (
	lockWait    = 2 * time.Second // how long a user waits for a lock
	publishTime = 5 * time.Second // how long an unlock waits for what was changed
)

// lock is "resonate lock". It returns false if the lock is not to be had. With a batch, changes go out at the unlock.
func (n *node) lock(path string, batch bool) bool {
	d := n.daemon
	if d.lockService == nil || !d.serving {
		return false
	}
	g := &grant{node: n, daemon: d, scope: locking.Scope{Kind: locking.Tree, Path: path}}
	n.c.ledger.claim(n, path) // the table has it before the user hears of that
	n.c.lockAsked(path)
	var err error
	d.on(func() {
		g.lock, err = d.lockService.Lock(d.ctx, &locking.Acquire{Scopes: []locking.Scope{g.scope}, Wait: lockWait})
	})
	if err != nil {
		n.c.note("%s gets no lock of %s: %v", n.name, path, err)
		n.lockEnded(path)
		if d.ctx.Err() != nil { // it may have been granted
			n.c.ledger.noteOrphan(n, path)
		}
		return false
	}
	n.c.note("%s has the lock of %s, token %v", n.name, path, g.lock.Grant.Token)
	g.table = d.lockService.Status().Table
	n.c.checkExclusive(g)
	n.c.ledger.noteTable(g.table)
	n.c.grants = append(n.c.grants, g)
	defer n.c.timeWait(n.name + " gets the newest version of " + path)()
	d.on(func() {
		if d.replica.AwaitNewest(d.ctx, g.scope, g.lock.Grant) != nil {
			n.c.ledger.disturbed = true
		}
		if g.newest = true; batch {
			d.replica.HoldBatch(g.lock.ID, g.scope)
		}
	})
	return true
}

// checkExclusive wants no other node to count on a lock that overlaps a new one. Only a node that has not joined the
// others yet may have a table of its own.
func (c *cluster) checkExclusive(g *grant) {
	for _, other := range c.grants {
		overlaps := within(g.scope.Path, other.scope.Path) || within(other.scope.Path, g.scope.Path)
		if overlaps && other.valid() && g.valid() && (other.table == g.table || other.node.joined && g.node.joined) {
			c.fail("unsafe", "%s has the lock of %s while %s has that of %s",
				g.node.name, g.scope.Path, other.node.name, other.scope.Path)
		}
	}
}

// noteJoined is called when all nodes agree. If they have one lock table, they must never grant from two again.
func (c *cluster) noteJoined() {
	tables := make(map[quorum.TableID]bool)
	for _, n := range c.nodes {
		if d := n.daemon; d.lockService != nil {
			tables[d.lockService.Status().Table] = true
		}
	}
	for _, n := range c.nodes {
		n.joined = n.joined || len(tables) == 1 && len(c.nodes) > 1
	}
}

func (g *grant) valid() bool {
	select {
	case <-g.lock.Ended.Done:
		return false
	default:
		return g.daemon.serving && g.daemon.lockService.Guaranteed()
	}
}

// holds tells whether the node's user has a lock that covers a path.
func (n *node) holds(path string) bool {
	return slices.ContainsFunc(n.c.grants, func(g *grant) bool {
		return g.node == n && g.newest && within(path, g.scope.Path) && g.valid()
	})
}

// unlock lets out what was changed under a lock, and then lets the lock go.
func (n *node) unlock(path string) {
	i := slices.IndexFunc(n.c.grants, func(g *grant) bool { return g.node == n && g.scope.Path == path })
	if i < 0 {
		return
	}
	g, d := n.c.grants[i], n.c.grants[i].daemon
	n.c.grants = slices.Delete(n.c.grants, i, i+1)
	ctx, cancel := context.WithTimeout(d.ctx, publishTime)
	defer cancel()
	defer n.c.timeWait(n.name + " unlocks " + path)()
	d.on(func() {
		scopes := []locking.Scope{g.scope}
		if d.replica.AwaitRead(ctx, g.scope) != nil || d.replica.EndBatch(ctx, g.lock.ID) != nil ||
			d.replica.AwaitPublished(ctx, scopes) != nil {
			n.c.ledger.disturbed = true
		}
		d.replica.DropBatch(g.lock.ID)
		_ = d.lockService.Unlock(g.lock.ID, scopes) // else it is over already
	})
	n.lockEnded(path)
	// The table may not hear of it for long. To go from one voter to three, the leader restarts its log.
	if d.ctx.Err() != nil || n.c.ledger.disturbed || n.c.expanding {
		n.c.ledger.noteOrphan(n, path)
	}
}

// orphanLocks is for a daemon that has ended. An unlock returns before the table has it, so each lock that the node has
// had in this round may outlast the daemon.
func (n *node) orphanLocks() {
	for _, claim := range n.c.ledger.claims {
		if claim.node == n {
			n.c.ledger.noteOrphan(n, claim.paths[0])
		}
	}
}

// doLocked takes a step under the lock of its path, as "resonate lock PATH -- COMMAND" does.
func (n *node) doLocked(s step) {
	if n.lock(s.arg(0), false) {
		n.do(s)
		n.unlock(s.arg(0))
	}
}

// dropBatches ends the batches of an earlier daemon. Their locks have ended with it.
func (d *daemon) dropBatches() {
	held, _ := d.replica.Batches(d.ctx) // else the daemon ends
	for id := range held {
		d.replica.DropBatch(id)
	}
}

package sim

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
)

const (
	agreeWithin = 2 * time.Minute // a few lock sessions
	restTime    = time.Second     // for how long nodes that agree must send nothing
)

// agree waits until all disruptions are over and all nodes are at rest. Then it holds the product to its promises.
func (c *cluster) agree() {
	if len(c.nodes) == 0 {
		panic(misspelling("there is no node"))
	}
	c.awaitCalm()
	err := c.awaitRest()
	first := c.nodes[0]
	folder := list(first.dir)
	if err != nil {
		c.failAt("restless", c.troubledPath(), "%v", err)
	}
	for _, n := range c.nodes[1:] {
		c.checkEqual(n, first, folder)
		n.checkPins()
	}
	contested := c.ledger.contested()
	c.ledger.countExcused(contested)
	c.checkMirror(first, folder, contested)
	c.checkWhole(folder)
	c.checkOwed(folder)
	c.checkHolding(folder)
	for _, g := range c.guests {
		g.judge(folder)
	}
	c.endTimedRound()
	c.ledger.endRound(first, folder)
	c.noteJoined()
	for _, n := range c.nodes {
		n.disk.Sync() // as the kernel does by itself, sooner or later
	}
}

// awaitCalm gives the traps their last chance, and waits for the end of all that the script has begun.
func (c *cluster) awaitCalm() {
	for _, w := range c.cables {
		w.parted = false
	}
	if slices.ContainsFunc(c.nodes, func(n *node) bool { return len(n.traps) > 0 }) {
		time.Sleep(restTime)
	}
	for _, n := range c.nodes {
		n.traps = nil
	}
	c.clients.Wait()
	for _, g := range slices.Clone(c.grants) {
		g.node.unlock(g.scope.Path)
	}
	for _, w := range c.cables {
		time.Sleep(w.downTime())
	}
}

func (c *cluster) awaitRest() error {
	if c.bucket != nil {
		return c.bucket.awaitRest()
	}
	var before uint64
	var since time.Time // all are in sync, and have sent nothing
	for begun := time.Now(); ; {
		c.approveOwnWork()
		if c.hasLazy() && time.Since(begun) > agreeWithin/2 {
			c.forgetFormerNodes()
		}
		sent, err := c.inSync()
		c.Traffic.Messages = max(c.Traffic.Messages, sent)
		switch {
		case err != nil:
			since = time.Time{}
		case since.IsZero() || sent != before:
			since = time.Now()
		default:
			return nil
		}
		if time.Since(begun) > agreeWithin || len(c.Faults) > 0 {
			return errors.Join(err, fmt.Errorf("%d messages since the last look", sent-before))
		}
		if before = sent; err == nil {
			time.Sleep(restTime)
		} else {
			time.Sleep(restTime/4 + time.Since(begun)/4)
		}
	}
}

// approveOwnWork answers the questions of a node that was restored, or whose user has set a file's date back. The user
// approves a change that is held as coming from a backup, if that user has made it. No other question gets an answer.
func (c *cluster) approveOwnWork() {
	l := c.ledger
	for _, n := range slices.Concat(l.restored, l.backdated) {
		for _, h := range n.status().Held {
			held := l.newDeed(n, []string{h.Path})
			own := func(d *deed) bool { return d.node == n && l.meet(d, held) }
			if d := n.daemon; h.Kind == "old-copy" && d.serving && slices.ContainsFunc(l.deeds, own) {
				c.note("%s: held approve %s", n.name, h.Path)
				d.on(func() { _, _ = d.replica.Approve(d.ctx, []string{h.Path}) }) // else it is asked again
			}
		}
	}
}

// inSync returns how many messages the nodes have sent, and what keeps them from being in sync.
func (c *cluster) inSync() (sent uint64, err error) {
	roots, sessions := make(map[string]bool), 0
	for _, n := range c.nodes {
		s := n.status()
		if s.State != "in sync" && (s.State != "alone" || len(c.nodes) > 1) {
			err = errors.Join(err, fmt.Errorf("%s is %q%s", n.name, s.State, troubles(s)))
		}
		roots[s.Roots.State] = true
		sessions += len(s.Peers)
		sent += s.MessagesSent
	}
	if len(roots) > 1 || sessions < 2*len(c.cables) {
		err = errors.Join(err, fmt.Errorf("%d roots, and sessions on %d of %d cables", len(roots), sessions/2, len(c.cables)))
	}
	return sent, err
}

func (n *node) status() (s control.Status) {
	if d := n.daemon; d.serving {
		d.on(func() { s, _ = d.replica.Status(d.ctx) }) // without an answer it is in no state
	}
	return s
}

// troubledPath returns a path with which a node has a problem, or "".
func (c *cluster) troubledPath() string {
	for _, n := range c.nodes {
		if problems := n.status().Problems; len(problems) > 0 {
			return problems[0].Path
		}
	}
	return ""
}

func troubles(s control.Status) (text string) {
	for _, h := range s.Held {
		text += fmt.Sprintf("; %s is held as %s", h.Path, h.Kind)
	}
	for _, p := range s.Problems {
		text += fmt.Sprintf("; %s: %s", p.Path, p.Cause)
	}
	return text
}

// checkEqual compares a node's folder with that of the first node.
func (c *cluster) checkEqual(n, first *node, want listing) {
	got := n.view("")
	for _, path := range got.differences(want) {
		if !n.cannotStore(path, want) {
			c.failAt("unequal", path, "%s has %v at %s, and %s has %v", n.name, got[path], path, first.name, want[path])
			return
		}
	}
}

// cannotStore tells whether a node's disk may have no place for a path, because the folder has a twin of its first
// name.
func (n *node) cannotStore(path string, folder listing) bool {
	top, _, _ := strings.Cut(path, "/")
	twins := 0
	for name := range folder {
		if strings.EqualFold(name, top) {
			twins++
		}
	}
	return n.folds && twins > 1
}

// checkMirror wants a folder to be exactly what users have left, but for some paths. So nothing that was deleted has
// come back, and there is no conflict copy without a conflict.
func (c *cluster) checkMirror(n *node, got listing, excused func(path string) bool) {
	want := list(c.ledger.mirror)
	for _, path := range got.differences(want) {
		if !excused(path) && !n.cannotStore(path, want) {
			c.failAt("wrong", path, "%s has %v at %s, where users have left %v", n.name, got[path], path, want[path])
			return
		}
	}
}

// checkWhole wants no file to be torn or merged out of shape.
func (c *cluster) checkWhole(folder listing) {
	for _, path := range slices.Sorted(maps.Keys(folder)) {
		f := folder[path]
		if _, whole := parseText(f.content); f.mode.IsRegular() && !whole && !c.ledger.remnant[f.content] {
			c.failAt("torn", path, "%s has %d bytes that nobody wrote: %v", path, len(f.content), f)
		}
	}
}

// checkOwed wants each line in the folder that no user has done away with. A history is not enough.
func (c *cluster) checkOwed(folder listing) {
	l, lines := c.ledger, folder.lines()
	for _, line := range slices.Sorted(maps.Keys(l.owed)) {
		switch {
		case lines[line]:
		case !l.keptLines()[line]:
			c.fail("lost", "the line %q is in no folder and in no history", line)
		default:
			c.failAt("displaced", l.owed[line].spelled, "the line %q is only in a history, and no user has done away with it", line)
		}
	}
}

// failAt notes a fault, and has all nodes explain its path in the log.
func (c *cluster) failAt(kind, path, format string, args ...any) {
	c.fail(kind, format, args...)
	for _, n := range c.nodes {
		if d := n.daemon; c.log != nil && d.serving {
			d.on(func() {
				why, err := d.replica.Why(d.ctx, control.WhyQuery{Path: path})
				text, _ := json.Marshal(why)
				c.note("%s says: %s %v", n.name, text, err)
			})
		}
	}
}

// expect wants the nodes to agree on a folder of exactly these entries, each PATH=SUMMARY.
func (c *cluster) expect(want []string) {
	c.agree()
	var got []string
	for path, f := range list(c.nodes[0].dir) {
		if path != "" {
			got = append(got, conflictTag.ReplaceAllString(path, ".conflict")+"="+f.summary())
		}
	}
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		c.fail("unexpected", "the folder has %q, want %q", got, want)
	}
}

// waitTime is how long a user lets "resonate wait" take.
const waitTime = 2 * time.Second

// wait is "resonate wait". If it succeeds in an undisturbed round, the node's peers have all that its user did alone.
func (n *node) wait() {
	c, d, l := n.c, n.daemon, n.c.ledger
	if !d.serving {
		return
	}
	ctx, cancel := context.WithTimeout(d.ctx, waitTime)
	defer cancel()
	known := len(l.deeds)
	var err error
	if d.on(func() { err = d.replica.Wait(ctx, "") }); err != nil || l.disturbed || len(l.deeds) > known {
		return
	}
	if slices.ContainsFunc(l.deeds, func(e *deed) bool { return e.node != n }) {
		return
	}
	for _, w := range c.cables {
		if (w.a == n || w.b == n) && !c.hasLazy() {
			c.checkMirror(w.a, list(w.a.dir), l.contested())
			c.checkMirror(w.b, list(w.b.dir), l.contested())
		}
	}
}

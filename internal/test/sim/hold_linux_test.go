package sim

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"resonate/internal/control"
)

// A holding is a long lock on one document, taken through package userlocks. It outlasts "agree". The document is in a
// directory of its own, which only the steps of this file change, so the judge knows what must become of it: whatever
// other users do, there is one document, it has its holder's name and text, and it is locked.
type holding struct {
	node      *node
	id        string
	word      string // each text of the document has a word that begins so
	last      string // the word of the holder's last save
	path      string
	uncertain bool // there was a disruption, so the lock may have ended
}

// hold is "hold PATH WORD": the user locks a document that was created with that word.
func (n *node) hold(path, word string) {
	d := n.daemon
	if d.locker == nil || !d.serving || n.c.holding != nil || !strings.HasPrefix(n.read(path), "0 "+word) {
		return
	}
	var lock control.Lock
	var err error
	d.on(func() {
		lock, err = d.locker.Lock(d.ctx, control.LockRequest{Resource: control.Resource{Path: path}, TTL: time.Hour, Wait: lockWait})
	})
	if err != nil {
		n.c.note("%s gets no lock of %s: %v", n.name, path, err)
		n.c.ledger.noteOrphan(n, path)
		return
	}
	n.c.holding = &holding{node: n, id: lock.ID, word: word, last: word, path: path, uncertain: !n.c.lockTablesJoined()}
}

// lockTablesJoined reports whether all nodes have been seen with one lock table.
func (c *cluster) lockTablesJoined() bool {
	return !slices.ContainsFunc(c.nodes, func(n *node) bool { return !n.joined })
}

// noteDeed follows a step that has succeeded, and reports whether the long lock may undo it. All names of the
// document's directory begin with the same letter, and no others do.
func (h *holding) noteDeed(n *node, v verb, s step) (trespasses bool) {
	switch {
	case h == nil:
	case n != h.node || h.uncertain:
		return strings.HasPrefix(s.arg(0), h.path[:1])
	case s.verb == "move" && within(h.path, s.arg(0)):
		h.path = s.arg(1) + h.path[len(s.arg(0)):]
	case v.writes && s.arg(0) == h.path:
		h.last = s.arg(1)
	}
	return false
}

// checkHolding is called when all nodes agree on a folder.
func (c *cluster) checkHolding(folder listing) {
	h := c.holding
	if h == nil {
		return
	}
	if h.uncertain = h.uncertain || c.ledger.disturbed; h.uncertain {
		return
	}
	for _, p := range folder.differences(nil) {
		t, _ := parseText(folder[p].content)
		// A node far down a chain reaches no locks. Its renamed file is a conflict copy if the holder has saved since.
		outdated := c.chain && t.words[0] != h.last && conflictTag.ReplaceAllString(p, "") == h.path
		if strings.HasPrefix(t.words[0], h.word) && p != h.path && !outdated {
			c.failAt("doubled", p, "the document that %s has locked at %s is also at %s", h.node.name, h.path, p)
		}
	}
	if t, _ := parseText(folder[h.path].content); t.words[0] != h.last {
		c.failAt("unkept", h.path, "%s has locked %s and saved %s there, and it has %v", h.node.name, h.path, h.last, folder[h.path])
	}
	var locks []control.Lock
	d, holder := c.nodes[len(c.nodes)-1].daemon, h.node.status().NodeID
	d.on(func() { locks, _ = d.locker.Locks(d.ctx, control.Resource{Path: h.path}) }) // without an answer it has none
	if !slices.ContainsFunc(locks, func(l control.Lock) bool { return !l.Delegated && l.Node == holder }) {
		c.failAt("unkept", h.path, "the lock of %s has not followed its document to %s: %v", h.node.name, h.path, locks)
	}
}

// release ends the long lock of the node's user.
func (n *node) release() {
	h, d := n.c.holding, n.daemon
	if h == nil || h.node != n {
		return
	}
	n.c.holding = nil
	if d.serving {
		d.on(func() { _ = d.locker.Unlock(d.ctx, h.id) }) // else it stays, and no later step goes there
	}
}

// busyNames is more than a delegation can exclude.
const busyNames = 20

// longLock has one user hold a document for all rounds of the script. In between, that user saves and renames it, and
// others rename or delete its directory, or change many other names.
type longLock struct {
	*author
	holder, path string
	names        int
}

func (a *author) beginLongLock() *longLock {
	l := &longLock{author: a, holder: pick(a, a.nodes...), path: "k/l/doc"}
	for _, deed := range []string{"mkdir k", "mkdir k/l", "create k/l/doc held", "create k/l/annex " + a.word()} {
		a.say(l.holder+":", deed)
	}
	a.say("agree")
	a.say(l.holder+":", "hold", l.path, "held")
	return l
}

// name returns one that no other step has.
func (l *longLock) name() string {
	l.names++
	return fmt.Sprint("k", l.names)
}

// steps draws a few steps about the document. A round has either the holder's renames or another user's.
func (l *longLock) steps() {
	others := slices.DeleteFunc(slices.Clone(l.nodes), func(n string) bool { return n == l.holder })
	other, byHolder := pick(l.author, others...), l.oneIn(2)
	for range 1 + l.IntN(3) {
		above := path.Dir(l.path)
		if l.oneIn(2) {
			above = path.Dir(above)
		}
		switch {
		case l.oneIn(3):
			l.say(l.holder+":", pick(l.author, "save", "overwrite"), l.path, "held"+l.word())
			l.say("sleep", l.trip.String()) // a rename in the same instant would look like a deletion
		case byHolder:
			from := pick(l.author, l.path, above)
			to := path.Join(path.Dir(from), l.name())
			l.say(l.holder+":", "move", from, to)
			l.path = to + l.path[len(from):]
		case l.oneIn(4):
			l.say(other+":", "rm-r", above)
		default:
			l.say(other+":", "move", above, l.name())
		}
		l.say("sleep", l.upTo(2*l.trip))
	}
}

// crowd has users take turns at more names than a delegation can exclude.
func (a *author) crowd() {
	first := a.IntN(len(a.nodes))
	for i := range busyNames {
		user := a.nodes[(first+min(i, 1+a.IntN(len(a.nodes))))%len(a.nodes)]
		a.say(user+":", "save", fmt.Sprint("n", i), a.word())
		a.say("sleep", a.upTo(a.trip))
	}
}

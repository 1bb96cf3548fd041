package members

import (
	"testing"
	"time"
)

// boot has an ephemeral node join.
func (c *cluster) boot(inviter, name byte) {
	c.t.Helper()
	c.sets[name] = New(keyOf(name))
	c.done(c.sets[inviter].AdmitEphemeral(time.Second, JoinPoint{}, public(name), "", c.tick()))
	c.admit(name, inviter)
	c.done(c.sets[name].Profile("web", nil, false, c.tick()))
	c.meet(inviter, name)
}

// sweep has A list the nodes as gone, after enough others have come and gone.
func (c *cluster) sweep() {
	c.t.Helper()
	for name := range byte(minGone) {
		c.boot('A', 128+name)
		c.forget('A', 128+name)
	}
	c.done(c.sets['A'].Sweep(c.tick()))
}

func TestGoneNodesLeaveOnlyTheirIDs(t *testing.T) {
	c := newCluster(t, "AB")
	c.join('A', 'B')
	before := len(c.sets['A'].Encode())
	c.boot('A', 'E')
	c.boot('E', 'F')
	c.meet('A', 'F')
	c.meet('A', 'B') // B is away from now on
	if m, _ := c.sets['B'].Member(idOf('F')); !m.Disposable || m.Ephemeral != time.Second {
		t.Errorf("got %+v, want an ephemeral member", m)
	}
	c.forget('A', 'E')
	c.forget('A', 'F')
	c.sweep()
	if got, most := len(c.sets['A'].Encode()), before+200+idSize*(minGone+2); got > most {
		t.Errorf("the set has %d bytes, want at most %d", got, most)
	}
	c.meet('A', 'B')
	c.tell('E', 'A')
	for _, name := range []byte("ABE") {
		if s := c.sets[name]; !s.Forgotten(idOf('E')) || s.Is(public('E')) || s.Is(public('F')) {
			t.Errorf("%c takes a node that is gone for a member", name)
		}
	}
	if _, err := c.sets['B'].Admit(public('E'), "", c.tick()); err == nil || c.sets['A'].Digest() != c.sets['B'].Digest() {
		t.Errorf("admitted again: got %v; equal sets: %v", err, c.sets['A'].Digest() == c.sets['B'].Digest())
	}
}

func TestGoneNodesKeepWhatDependsOnThem(t *testing.T) {
	c := newCluster(t, "ABC")
	c.join('A', 'B')
	c.join('A', 'C')
	c.boot('A', 'E')
	c.boot('E', 'F') // F stays, and reaches the others through E's statements
	c.meet('A', 'F')
	c.boot('A', 'G')
	c.forget('G', 'C') // only B hears of that before G is swept
	c.tell('B', 'G')
	c.forget('A', 'E')
	c.forget('A', 'G')
	c.sweep()
	c.meet('A', 'B')
	c.meet('A', 'F')
	for _, name := range []byte("ABF") {
		if members, _ := c.members(name); members != "ABF" || c.sets[name].Digest() != c.sets['A'].Digest() {
			t.Errorf("%c has the members %s, want ABF, and A's statements", name, members)
		}
	}
}

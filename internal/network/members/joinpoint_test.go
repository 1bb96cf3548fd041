package members

import (
	"testing"
	"time"

	"resonate/merkle"
)

// invite has a node admit another as of a time. That admits it in turn, without a limit.
func (c *cluster) invite(inviter, joiner byte, seconds int) {
	c.t.Helper()
	c.done(c.sets[inviter].AdmitFrom(NewArrival(at(seconds), nil), public(joiner), "", c.tick()))
	c.admit(joiner, inviter)
	c.meet(inviter, joiner)
}

func (c *cluster) runOn(machine byte, nodes string) {
	c.t.Helper()
	for _, n := range []byte(nodes) {
		c.done(c.sets[n].ClaimedProfile(keyOf(machine), "", "", nil, false, c.tick()))
	}
}

func TestArrivalIsTheMachinesFirst(t *testing.T) {
	c := newCluster(t, "ABCDEFL")
	c.runOn('m', "CL")
	c.join('A', 'B') // as an earlier release does
	c.invite('B', 'C', 100)
	c.invite('C', 'D', 200)
	c.invite('D', 'E', 50) // its clock is behind
	c.join('D', 'F')
	c.invite('D', 'L', 300) // after a new disk
	c.forget('D', 'C')
	c.tell('A', 'D')
	c.tell('L', 'D')
	for _, row := range []struct {
		by, of byte
		want   time.Time
	}{
		{'A', 'B', time.Time{}}, {'A', 'C', at(100)}, {'A', 'D', at(200)}, {'A', 'E', at(200)}, {'A', 'F', at(200)},
		{'A', 'L', at(100)}, {'L', 'A', time.Time{}}, {'L', 'C', time.Time{}},
	} {
		if got, ok := c.sets[row.by].Arrival(idOf(row.of)); !ok || !got.Time.Equal(row.want) {
			t.Errorf("%c has %v, %v for %c, want %v", row.by, got.Time, ok, row.of, row.want)
		}
	}
	if _, ok := c.sets['A'].Arrival(idOf('X')); ok {
		t.Error("a stranger has an arrival")
	}
}

func TestArrivalFollowsTheChangesOfAFastClock(t *testing.T) {
	stampAt := func(seconds int) merkle.Stamp { return merkle.Stamp(at(seconds).UnixMicro()) }
	var stamps merkle.Vector
	for i := range 100 { // more than a statement has room for
		stamps = stamps.With(merkle.NodeID{byte(i + 1)}, stampAt(200+i))
	}
	c := newCluster(t, "AB")
	c.done(c.sets['A'].AdmitFrom(NewArrival(at(100), stamps), public('B'), "b", c.tick()))
	arrival, _ := c.sets['A'].Arrival(idOf('B'))
	fast, other := merkle.NodeID{100}, merkle.NodeID{200}
	for change, want := range map[merkle.Component]bool{
		{Node: other, Stamp: stampAt(99)}: true, {Node: other, Stamp: stampAt(101)}: false,
		{Node: fast, Stamp: stampAt(299)}: true, {Node: fast, Stamp: stampAt(300)}: false,
	} {
		if got := arrival.Follows(change); got != want {
			t.Errorf("%v: got %v, want %v", change, got, want)
		}
	}
}

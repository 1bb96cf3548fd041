package members

import (
	"cmp"
	"slices"
	"time"

	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

// A JoinPoint is the point in a folder's past at which a node was admitted. The node gets nothing that had ended by
// then. With the zero Arrival it gets everything, as do the nodes that an earlier release has admitted.
type JoinPoint struct {
	Time   time.Time     // by the admitter's clock
	Stamps merkle.Vector // changes that were made before, whatever their authors' clocks say
}

// maxArrivalStamps is how many stamps fit a statement.
const maxArrivalStamps = 48

// NewArrival returns an Arrival. If there are too many stamps, it leaves out the lowest, which the time covers best.
func NewArrival(now time.Time, stamps merkle.Vector) JoinPoint {
	a := JoinPoint{Time: time.UnixMicro(now.UnixMicro())}
	highestFirst := func(a, b merkle.Component) int { return cmp.Compare(b.Stamp, a.Stamp) }
	for _, c := range slices.SortedFunc(slices.Values(stamps), highestFirst)[:min(len(stamps), maxArrivalStamps)] {
		a.Stamps = a.Stamps.With(c.Node, c.Stamp)
	}
	return a
}

// IsZero reports whether the node gets everything.
func (a JoinPoint) IsZero() bool { return a.Time.IsZero() }

// Follows reports whether a change was made before the arrival. A stamp is at least its author's time in microseconds.
func (a JoinPoint) Follows(change merkle.Component) bool {
	return !a.IsZero() && (change.Stamp < merkle.Stamp(a.Time.UnixMicro()) || change.Stamp <= a.Stamps.Of(change.Node))
}

func (a *JoinPoint) fields(c *wire.Codec) {
	var micros uint64
	if !a.IsZero() {
		micros = uint64(max(1, a.Time.UnixMicro()))
	}
	if wire.Uint(c, aboutArrival, &micros); micros != 0 {
		a.Time = time.UnixMicro(int64(min(micros, maxNumber)))
	}
	merkle.VectorField(c, aboutStamps, &a.Stamps)
}

// readArrival returns the arrival in the content of an admission or a grant. Like a claim, a malformed one counts as
// none, and leaves the statement valid.
func readArrival(inside []byte) (a JoinPoint) {
	if format.Decode(inside, a.fields) != nil {
		return JoinPoint{}
	}
	return a
}

// Arrival returns when a guest was admitted, or when a member's machine first was. ok is false for any other node.
func (s *Set) Arrival(id ID) (first JoinPoint, ok bool) {
	v := s.current.Load()
	if v.isGuest(id) {
		return v.guests[id].grant.arrival, true
	}
	for node, a := range v.arrivals() {
		if v.onOneMachine(node, id) && (!ok || a.Time.Before(first.Time)) {
			first, ok = a, true
		}
	}
	return first, ok
}

// OnOneMachine reports whether two nodes are the same, or have valid claims of the same machine.
func (s *Set) OnOneMachine(a, b ID) bool { return s.current.Load().onOneMachine(a, b) }

func (v *view) onOneMachine(a, b ID) bool {
	claim, ok := v.claims()[a]
	return a == b || ok && claim.Machine == v.claims()[b].Machine
}

// deriveArrivals returns the arrivals of all nodes that valid admissions lead to, from this node or from one that it
// has replaced. A chain of admissions counts with its latest arrival, so that nobody lets another further into the past
// than itself. Of several chains, the earliest counts.
func (v *view) deriveArrivals() map[ID]JoinPoint {
	arrivals := make(map[ID]JoinPoint)
	var queue []ID
	for id := range v.reached {
		if self := v.self.ID(); id == self || v.forgotten[id] != nil && v.onOneMachine(id, self) {
			arrivals[id], queue = JoinPoint{}, append(queue, id)
		}
	}
	for ; len(queue) > 0; queue = queue[1:] {
		for _, s := range v.admits[queue[0]] {
			a := s.arrival
			if admitters := arrivals[s.by]; admitters.Time.After(a.Time) {
				a = admitters
			}
			if old, found := arrivals[s.whom]; v.counts(s) && (!found || a.Time.Before(old.Time)) {
				arrivals[s.whom], queue = a, append(queue, s.whom)
			}
		}
	}
	return arrivals
}

// Inherit states in this node's first profile, and in all its later ones, that it has taken over a member's index.
func (s *Set) Inherit(now time.Time) (changed bool, err error) {
	return s.profile(statementBody{inherited: uint64(max(1, now.UnixMicro()))}, now)
}

// Inherited reports whether a node may have a version from an index that it has taken over. The horizon has waited for
// the owner of that index, so it speaks for this node too.
func (s *Set) Inherited(id ID, version merkle.Vector) bool {
	p := s.current.Load().profiles[id]
	return p != nil && p.inherited != 0 && !slices.ContainsFunc(version, func(c merkle.Component) bool { return uint64(c.Stamp) > p.inherited })
}

package replication

import (
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/merkle"
	"resonate/syncproto"
)

// A user who has made a change asks on that same machine why it has not arrived elsewhere. So this file reports what
// the incoming versions wait for to the peers, as a part of the shortfall (divergence.go).

// ownWaits has the reasons why incoming versions wait here, as this node reports them to its peers.
type ownWaits struct {
	list []syncproto.Wait
	next time.Time // when they may be listed again
}

// UpdateWaits refreshes the reported waits at most once in shortfallInterval. receives says whether there are incoming
// versions. list returns their waits, and whether more may begin without an event. Call it in each turn, before Report.
func (t *Tracker) UpdateWaits(now time.Time, receives bool, list func(time.Time) ([]syncproto.Wait, bool)) {
	switch w := &t.waits; {
	case !receives:
		*w = ownWaits{}
	case w.next.IsZero(): // most versions are applied before the first report is due
		w.next = now.Add(shortfallInterval)
		fallthrough
	case now.Before(w.next):
		t.loop.WakeIn(w.next.Sub(now))
	default:
		var soon bool
		w.next = now.Add(shortfallInterval)
		if w.list, soon = list(now); soon {
			t.loop.WakeIn(shortfallInterval)
		}
	}
}

// WaitsAtPeers returns the waits that the connected peers have reported for the covered paths.
func (t *Tracker) WaitsAtPeers(covers func(string) bool) (list []control.Wait) {
	peers := t.sessions.Peers()
	for _, id := range merkle.SortedNodes(peers) {
		for _, w := range t.shortfalls.received[peers[id]].Waits {
			covered := slices.DeleteFunc(slices.Clone(w.Paths), func(path string) bool { return !covers(path) })
			if len(covered) == 0 {
				continue
			}
			count := len(covered)
			if count == len(w.Paths) { // the message may not name all
				count = max(count, int(w.Count))
			}
			list = append(list, control.Wait{
				Path: covered[0], Count: count, Incoming: true, NodeID: id.String(), Machine: peers[id].Label(), Reason: w.Reason, Cause: w.Cause,
			})
		}
	}
	return list
}

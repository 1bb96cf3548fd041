package replica

import "time"

// A new node often has the folder's files already. It adopts an equal file under the peer's version, instead of
// publishing its own (approvals_adopt.go). That needs the file and the peer's announcement at the same time, so this
// file makes the first scan read new directories in the order in which the peer announces them.

// firstPeerTime is how long after its start a new node delays the reading of a large folder to wait for its first peer.
const firstPeerTime = time.Second

// readForAdoption moves the new directory d, which a peer has announced too, from the scan's queue to one that is read
// sooner. Equal files can then take over the peer's versions. It does nothing if the reading of d has begun.
func (sc *scanner) readForAdoption(d *newDir) {
	if d.lane == &sc.scanLane && !d.begun {
		sc.scanLane.files -= len(d.files)
		sc.queue(&sc.adoptLane, new(*d))
		*d = newDir{path: d.path, taken: true}
	}
}

// yieldsToAdoption reports whether the next directory of l must not be read yet, because a peer may still announce it.
func (sc *scanner) yieldsToAdoption(l *dirQueue, now time.Time) bool {
	d := l.dirs[0]
	return l == &sc.scanLane && !d.begun && sc.allows(adoptEqual, d.path) && (sc.awaitsFirstPeer(now) || sc.sessions.AwaitsLeader(d.path, now))
}

// awaitsFirstPeer reports whether this node has just started with many unread files, and expects a peer that it has
// never met. If so, it schedules a turn for the end of that wait.
func (sc *scanner) awaitsFirstPeer(now time.Time) bool {
	wait := firstPeerTime - now.Sub(sc.started)
	if wait <= 0 || len(sc.members) > 0 || sc.scanLane.files < largeTree || !sc.expectsPeers() {
		return false
	}
	sc.loop.WakeIn(wait)
	return true
}

// isReadForAdoption reports whether the new directories in t were read early because a peer has announced them too.
func (sc *scanner) isReadForAdoption(t *subtree) bool { return t.lane == &sc.adoptLane }
